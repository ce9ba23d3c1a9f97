// Serves the built-in web page. Its sources are in web/; the build puts them into the program.
//
// The files contain no data and need no login. The page gets all data through the JSON gateway,
// with the rights of its user.
#pragma once

#include <httplib.h>

namespace raftkv::server {

// Adds the routes for "/" and for the files below "/web/".
void AddWebPageRoutes(httplib::Server* server);

}  // namespace raftkv::server
