#include "server/http/web_page.h"

#include <algorithm>
#include <string>

#include "server/http/web_files.h"

namespace raftkv::server {
namespace {

// The page shows keys and values that others wrote. So the browser must run only our scripts and
// talk only to this node, and no other site may put the page into a frame to steal clicks.
constexpr char kPagePolicy[] =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const char* ContentTypeOf(std::string_view name) {
  if (name.ends_with(".js")) return "text/javascript; charset=utf-8";
  if (name.ends_with(".css")) return "text/css; charset=utf-8";
  if (name.ends_with(".svg")) return "image/svg+xml";
  return "text/html; charset=utf-8";
}

void SendWebFile(std::string_view name, httplib::Response& response) {
  const std::span<const WebFile> files = WebFiles();
  const auto file = std::ranges::find(files, name, &WebFile::name);
  if (file == files.end()) {
    response.status = 404;
    return;
  }
  response.set_header("Content-Security-Policy", kPagePolicy);
  response.set_header("Cache-Control", "no-cache");  // an upgrade changes the files
  response.set_content(file->content.data(), file->content.size(), ContentTypeOf(name));
}

}  // namespace

void AddWebPageRoutes(httplib::Server* server) {
  server->Get("/", [](const httplib::Request&, httplib::Response& response) {
    SendWebFile("index.html", response);
  });
  server->Get("/web/([a-z_.]{1,40})",
              [](const httplib::Request& request, httplib::Response& response) {
                SendWebFile(request.matches.str(1), response);
              });
}

}  // namespace raftkv::server
