#include "server/grpc/reflection_service.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/descriptor.pb.h>

#include <set>

#include "server/net/rpc_status.h"

namespace raftkv::server {
namespace {

using google::protobuf::DescriptorPool;
using google::protobuf::FileDescriptor;
using grpc::reflection::v1alpha::ServerReflectionRequest;
using grpc::reflection::v1alpha::ServerReflectionResponse;

// A file and all that it imports, each once.
void AddFile(const FileDescriptor* file, std::set<const FileDescriptor*>* seen,
             grpc::reflection::v1alpha::FileDescriptorResponse* out) {
  if (!seen->insert(file).second) return;
  google::protobuf::FileDescriptorProto proto;
  file->CopyTo(&proto);
  out->add_file_descriptor_proto(proto.SerializeAsString());
  for (int i = 0; i < file->dependency_count(); ++i) AddFile(file->dependency(i), seen, out);
}

void SetError(Code code, const std::string& message, ServerReflectionResponse* out) {
  out->mutable_error_response()->set_error_code(ToGrpcCode(code));
  out->mutable_error_response()->set_error_message(message);
}

void SetFile(const FileDescriptor* file, const std::string& asked, ServerReflectionResponse* out) {
  if (file == nullptr) {
    SetError(Code::kNotFound, "not found: " + asked, out);
    return;
  }
  std::set<const FileDescriptor*> seen;
  AddFile(file, &seen, out->mutable_file_descriptor_response());
}

const FileDescriptor* FileWith(const std::string& symbol) {
  // Protobuf looks up the part before each dot, which takes minutes for a megabyte of dots.
  constexpr size_t kSymbolBytesMax = 256;
  if (symbol.size() > kSymbolBytesMax) return nullptr;
  return DescriptorPool::generated_pool()->FindFileContainingSymbol(symbol);
}

}  // namespace

// One client: a request, its answer, and so on until the client ends it.
class ReflectionService::Stream final : public StreamCall::Handler {
 public:
  Stream(const ReflectionService* service, StreamCall* call) : service_(service), call_(call) {}

  void Start() {
    call_->Serve(this);
    call_->StartRead();
  }

  void OnRead(bool ok) override {
    ServerReflectionRequest request;
    if (!ok) {
      End(Status::Ok());
    } else if (!call_->Parse(&request)) {
      End({Code::kInternal, "raftkv: not a ServerReflectionRequest"});
    } else {
      call_->StartWrite(Encode(service_->Answer(request)));
    }
  }
  void OnWritten() override { call_->StartRead(); }
  void OnCancelled() override { End({Code::kCancelled, "the client has gone"}); }
  void OnDone() override { delete this; }

 private:
  void End(const Status& status) {
    if (!std::exchange(finished_, true)) call_->Finish(status);
  }

  const ReflectionService* const service_;
  StreamCall* const call_;
  bool finished_ = false;
};

void ReflectionService::AddTo(Methods* methods) {
  Method info{
      {"/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo", CallClass::kStream},
      /*streams=*/true};
  info.serve_stream = [this](StreamCall* call) {
    (new Stream(this, call))->Start();  // deletes itself
  };
  methods->push_back(std::move(info));
  for (const Method& method : *methods)
    services_.emplace(method.path.substr(1, method.path.rfind('/') - 1));
}

ServerReflectionResponse ReflectionService::Answer(const ServerReflectionRequest& request) const {
  ServerReflectionResponse response;
  response.set_valid_host(request.host());
  *response.mutable_original_request() = request;
  const DescriptorPool* const pool = DescriptorPool::generated_pool();
  switch (request.message_request_case()) {
    case ServerReflectionRequest::kFileByFilename:
      SetFile(pool->FindFileByName(request.file_by_filename()), request.file_by_filename(),
              &response);
      break;
    case ServerReflectionRequest::kFileContainingSymbol:
      SetFile(FileWith(request.file_containing_symbol()), request.file_containing_symbol(),
              &response);
      break;
    case ServerReflectionRequest::kListServices:
      for (const std::string& name : services_) {
        response.mutable_list_services_response()->add_service()->set_name(name);
      }
      break;
    default:  // proto3 has no extensions
      SetError(Code::kUnimplemented, "not supported", &response);
  }
  return response;
}

}  // namespace raftkv::server
