#include "datadir/request_files.h"

#include "common/sealed_record.h"
#include "datadir/file_names.h"

namespace raftkv::datadir {
namespace {

bool ReadSealedMessage(const std::string& data_dir, const char* name, rocksdb::Env* env,
                       google::protobuf::Message* message) {
  const std::string bytes = ReadSmallFile(data_dir, name, env).value_or("");
  const std::optional<std::string_view> body = OpenSealed(name, bytes);
  return body && message->ParseFromString(std::string(*body));
}

Status WriteSealedMessage(const std::string& data_dir, const char* name,
                          const google::protobuf::Message& message, rocksdb::Env* env) {
  std::string bytes = message.SerializeAsString();
  Seal(name, &bytes);
  return store::ReplaceFile(data_dir + "/" + name, bytes, env);
}

Status WriteRequests(const std::string& data_dir, const std::vector<RecoverRequest>& requests,
                     rocksdb::Env* env) {
  if (requests.empty()) return RemoveSmallFile(data_dir, kRequestFile, env);
  raftkvpb::RecoverRequests message;
  message.mutable_requests()->Add(requests.begin(), requests.end());
  return WriteSealedMessage(data_dir, kRequestFile, message, env);
}

}  // namespace

Status AddRequest(const std::string& data_dir, const RecoverRequest& request, rocksdb::Env* env) {
  std::vector<RecoverRequest> requests = ReadRequests(data_dir, env);
  std::erase_if(requests, [&](const RecoverRequest& old) { return old.kind() == request.kind(); });
  requests.push_back(request);
  return WriteRequests(data_dir, requests, env);
}

std::vector<RecoverRequest> ReadRequests(const std::string& data_dir, rocksdb::Env* env) {
  raftkvpb::RecoverRequests message;
  if (!ReadSealedMessage(data_dir, kRequestFile, env, &message)) return {};
  return {message.requests().begin(), message.requests().end()};
}

StatusOr<bool> RemoveRequest(const std::string& data_dir, uint64_t id, rocksdb::Env* env) {
  std::vector<RecoverRequest> requests = ReadRequests(data_dir, env);
  if (std::erase_if(requests, [id](const RecoverRequest& each) { return each.id() == id; }) == 0)
    return false;
  RAFTKV_RETURN_IF_ERROR(WriteRequests(data_dir, requests, env));
  return true;
}

Status WriteResponse(const std::string& data_dir, const RecoverResponse& response,
                     rocksdb::Env* env) {
  return WriteSealedMessage(data_dir, kResponseFile, response, env);
}

std::optional<RecoverResponse> ReadResponse(const std::string& data_dir, rocksdb::Env* env) {
  RecoverResponse response;
  if (!ReadSealedMessage(data_dir, kResponseFile, env, &response)) return std::nullopt;
  return response;
}

}  // namespace raftkv::datadir
