#include "server/grpc/reflection_service.h"

#include <gtest/gtest.h>

namespace raftkv::server {
namespace {

// gRPC's codes.
constexpr int kNotFound = 5;
constexpr int kUnimplemented = 12;

TEST(ReflectionServiceTest, AnswersByTheLinkedDescriptors) {
  using grpc::reflection::v1alpha::ServerReflectionRequest;
  Methods methods{{{"/etcdserverpb.KV/Put"}}, {{"/etcdserverpb.KV/Range"}}};
  ReflectionService service;
  service.AddTo(&methods);
  ServerReflectionRequest request;
  request.set_list_services("*");
  auto answer = service.Answer(request);
  ASSERT_EQ(answer.list_services_response().service_size(), 2);
  EXPECT_EQ(answer.list_services_response().service(0).name(), "etcdserverpb.KV");
  EXPECT_EQ(answer.list_services_response().service(1).name(),
            "grpc.reflection.v1alpha.ServerReflection");
  EXPECT_EQ(answer.original_request().list_services(), "*");

  // rpc.proto and what it imports.
  request.set_file_containing_symbol("etcdserverpb.KV");
  answer = service.Answer(request);
  EXPECT_GE(answer.file_descriptor_response().file_descriptor_proto_size(), 2);
  request.set_file_by_filename("rpc.proto");
  EXPECT_EQ(service.Answer(request).file_descriptor_response().file_descriptor_proto(0),
            answer.file_descriptor_response().file_descriptor_proto(0));

  request.set_file_containing_symbol("no.such.Symbol");
  EXPECT_EQ(service.Answer(request).error_response().error_code(), kNotFound);
  request.set_all_extension_numbers_of_type("x");
  EXPECT_EQ(service.Answer(request).error_response().error_code(), kUnimplemented);
}

}  // namespace
}  // namespace raftkv::server
