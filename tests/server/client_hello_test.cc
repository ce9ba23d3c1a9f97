// What OpenSSL's client says first, as a whole, in pieces and damaged.
#include "server/net/client_hello.h"

#include <gtest/gtest.h>
#include <openssl/ssl.h>

#include <memory>

namespace raftkv::server {
namespace {

using HelloState = ClientHello::State;

struct HelloOptions {
  std::string protocols;  // each behind its length
  int newest_version = TLS1_3_VERSION;
  // Makes it longer.
  std::string host = "kv.example";
};

std::string MakeHello(const HelloOptions& options) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_client_method()),
                                                                  SSL_CTX_free);
  SSL_CTX_set_security_level(context.get(), 0);  // for old versions
  SSL_CTX_set_min_proto_version(context.get(), TLS1_VERSION);
  SSL_CTX_set_max_proto_version(context.get(), options.newest_version);
  const std::unique_ptr<SSL, decltype(&SSL_free)> ssl(SSL_new(context.get()), SSL_free);
  SSL_set_alpn_protos(ssl.get(), reinterpret_cast<const uint8_t*>(options.protocols.data()),
                      static_cast<unsigned>(options.protocols.size()));
  SSL_set_tlsext_host_name(ssl.get(), options.host.c_str());
  BIO* const in = BIO_new(BIO_s_mem());
  BIO* const out = BIO_new(BIO_s_mem());
  SSL_set_bio(ssl.get(), in, out);  // owns both
  SSL_connect(ssl.get());
  std::string hello(64 << 10, '\0');
  const int size = BIO_read(out, hello.data(), static_cast<int>(hello.size()));
  EXPECT_GT(size, 0);
  hello.resize(static_cast<size_t>(size));
  return hello;
}

// The same message in records of `size` bytes.
std::string CutIntoRecords(const std::string& hello, size_t size) {
  std::string cut;
  for (size_t at = 5; at < hello.size(); at += size) {
    const std::string piece = hello.substr(at, size);
    cut += hello.substr(0, 3);
    cut += static_cast<char>(piece.size() >> 8);
    cut += static_cast<char>(piece.size());
    cut += piece;
  }
  return cut;
}

TEST(ClientHelloTest, ProtocolsComeInTheOrderOfTheOffer) {
  using Names = std::vector<std::string>;
  EXPECT_EQ(ReadClientHello(MakeHello({.protocols = "\x02h2\x08http/1.1"})).protocols,
            (Names{"h2", "http/1.1"}));
  EXPECT_EQ(ReadClientHello(MakeHello({.protocols = ""})).protocols, Names());
}

TEST(ClientHelloTest, TheNewestVersionCounts) {
  for (const int version : {TLS1_VERSION, TLS1_1_VERSION, TLS1_2_VERSION, TLS1_3_VERSION}) {
    const ClientHello hello = ReadClientHello(MakeHello({.newest_version = version}));
    EXPECT_EQ(hello.state, HelloState::kWhole);
    EXPECT_EQ(hello.newest_version, version);
  }
}

TEST(ClientHelloTest, ItMayComeInAnyPieces) {
  const std::string whole = MakeHello({.protocols = "\x02h2"});
  for (const std::string& hello : {whole, CutIntoRecords(whole, 1), CutIntoRecords(whole, 100)}) {
    for (size_t size = 0; size < hello.size(); ++size) {
      const ClientHello read = ReadClientHello(std::string_view(hello).substr(0, size));
      ASSERT_EQ(read.state, HelloState::kIncomplete) << size;
      ASSERT_GT(read.bytes_needed, size);
      ASSERT_LE(read.bytes_needed, hello.size());
    }
    // What follows at once is not its business.
    EXPECT_EQ(ReadClientHello(hello + "more").protocols, std::vector<std::string>{"h2"});
  }
}

TEST(ClientHelloTest, OneThatIsTooLongIsRefusedBeforeItHasCome) {
  const std::string long_record{0x16, 3, 1, 0x40, 0};
  EXPECT_EQ(ReadClientHello(long_record).state, HelloState::kRefused);
  const std::string long_message{0x16, 3, 1, 0, 4, 1, 0, 0x40, 0};
  EXPECT_EQ(ReadClientHello(long_message).state, HelloState::kRefused);
  // Many records with next to nothing in them.
  const std::string cut = CutIntoRecords(MakeHello({.host = std::string(200, 'a')}), 1);
  std::string endless;
  while (endless.size() < ClientHello::kBytesMax) endless += cut.substr(0, 6);
  endless[5 + 6] = 0;  // a message of 0x010101 bytes would be too long by itself
  endless[5 + 2 * 6] = 0x20;
  EXPECT_EQ(ReadClientHello(endless).state, HelloState::kRefused);
}

TEST(ClientHelloTest, WhatIsNoHelloIsRefused) {
  std::string hello = MakeHello({});
  EXPECT_EQ(ReadClientHello("GET / HTTP/1.1\r\n").state, HelloState::kRefused);
  EXPECT_EQ(ReadClientHello({"\x16\x02\x01\x00\x05", 5}).state, HelloState::kRefused)
      << "the version";
  EXPECT_EQ(ReadClientHello({"\x16\x03\x01\x00\x00", 5}).state, HelloState::kRefused) << "no bytes";
  std::string other_message = hello;
  other_message[5] = 2;
  EXPECT_EQ(ReadClientHello(other_message).state, HelloState::kRefused);
  // A list that goes on behind the end.
  hello[5 + 4 + 2 + 32] = '\xff';
  hello.resize(5 + 200);
  hello[3] = 0;
  hello[4] = static_cast<char>(200);
  hello[7] = 0;
  hello[8] = static_cast<char>(196);
  EXPECT_EQ(ReadClientHello(hello).state, HelloState::kRefused);
}

}  // namespace
}  // namespace raftkv::server
