// HttpServer with real sockets, with TLS and without, and a handler that the test holds in its hand.
#include "server/http/http_server.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <climits>
#include <condition_variable>
#include <map>
#include <mutex>

#include "server/admission/rooms/turns.h"
#include "server/test_certificates.h"

namespace raftkv::server {
namespace {

using std::chrono::milliseconds;

// Streams that the test sends pieces on.
class Streams {
 public:
  void Add(HttpStream* stream, HttpStream::OnPiece on_piece) {
    std::lock_guard lock(mutex_);
    open_[stream] = std::move(on_piece);
    ++asked_;  // for the first piece
    changed_.notify_all();
  }
  void Remove(HttpStream* stream) {
    std::lock_guard lock(mutex_);
    open_.erase(stream);
    changed_.notify_all();
  }
  void Ask() {
    std::lock_guard lock(mutex_);
    ++asked_;
    changed_.notify_all();
  }

  void AwaitOpen(size_t count) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return open_.size() == count; });
  }
  // Sends a piece on the only stream, once it has asked for it.
  void Send(const std::string& bytes, bool is_last = false) {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [this] { return asked_ > 0; });
    --asked_;
    HttpAnswer piece{.body = bytes,
                     .end = is_last ? HttpAnswer::End::kComplete : HttpAnswer::End::kMore};
    if (!std::exchange(has_head_, true)) piece.head = HttpHead{.is_unchunked = true};
    open_.begin()->second([piece] { return piece; }, /*is_quick=*/is_last);
  }
  int asked() {
    std::lock_guard lock(mutex_);
    return asked_;
  }

 private:
  std::mutex mutex_;
  std::condition_variable changed_;
  std::map<HttpStream*, HttpStream::OnPiece> open_;
  int asked_ = 0;
  bool has_head_ = false;
};

class TestStream : public HttpStream {
 public:
  TestStream(Streams* streams, OnPiece on_piece) : streams_(streams) {
    streams_->Add(this, std::move(on_piece));
  }
  ~TestStream() override { streams_->Remove(this); }
  void Next() override { streams_->Ask(); }
  std::string Heartbeat() override { return "beat "; }

 private:
  Streams* const streams_;
};

// Answers with the request's method, target and body. Targets that begin with /key or /quorum wait
// until the test lets them go. /events and /lease are streams. /hold keeps the server's own thread.
// /long has a second piece that waits likewise, and /broken one that fails.
class EchoHandler : public HttpHandler {
 public:
  HttpWait WaitsFor(const HttpRequest& head) const override {
    if (head.target.starts_with("/key") || head.target == "/long" || head.target == "/data") {
      return HttpWait::kKeys;
    }
    if (head.target == "/events") return HttpWait::kEvents;
    if (head.target == "/lease") return HttpWait::kLeases;
    return head.target.starts_with("/quorum") ? HttpWait::kQuorum : HttpWait::kNothing;
  }
  std::optional<HttpRefusal> Check(const HttpRequest& head) const override {
    if (head.target == "/hold") Wait();
    if (head.target != "/refused") return std::nullopt;
    return HttpRefusal{403, "refused", "no"};
  }
  HttpRefusal TooMany(HttpWait) const override { return {429, "too_many", "later"}; }
  std::string RefusalBody(const HttpRequest&, const HttpRefusal& refusal) const override {
    return refusal.code;
  }
  HttpAnswer Answer(const HttpRequest& request) const override {
    using End = HttpAnswer::End;
    if (request.target == "/long") {
      return {HttpHead(), "one ", End::kMore, [this] { return SecondPiece(); }};
    }
    if (request.target == "/broken") {
      return {HttpHead(), "one ", End::kMore, [] { return HttpAnswer{{}, "two", End::kBroken}; }};
    }
    if (request.target == "/large" || request.target == "/data") {
      return {HttpHead(), std::string(32 << 20, 'x')};
    }
    if (request.target == "/key/watched") {
      std::lock_guard lock(mutex_);
      client_left_ = request.client_left;
    }
    if (WaitsFor(request) != HttpWait::kNothing) Wait();
    return {HttpHead(), request.method + " " + request.target + " " + request.body};
  }

  std::unique_ptr<HttpStream> Open(const HttpRequest&,
                                   HttpStream::OnPiece on_piece) const override {
    return std::make_unique<TestStream>(&streams_, std::move(on_piece));
  }
  Streams& streams() const { return streams_; }

  // Returns whether the server has said that the client of /key/watched has gone.
  bool client_left() const {
    std::lock_guard lock(mutex_);
    return *client_left_;
  }

  void AwaitWaiting(int count) const {
    std::unique_lock lock(mutex_);
    changed_.wait(lock, [&] { return waiting_ >= count; });
  }
  void LetGo() const {
    std::lock_guard lock(mutex_);
    open_ = true;
    changed_.notify_all();
  }

 private:
  HttpAnswer SecondPiece() const {
    Wait();
    return {.body = "two "};
  }
  void Wait() const {
    std::unique_lock lock(mutex_);
    ++waiting_;
    changed_.notify_all();
    changed_.wait(lock, [this] { return open_; });
  }

  mutable std::mutex mutex_;
  mutable std::condition_variable changed_;
  mutable int waiting_ = 0;
  mutable bool open_ = false;
  mutable Streams streams_;
  mutable std::shared_ptr<const std::atomic<bool>> client_left_;
};

class Client {
 public:
  // With a context, it speaks TLS.
  Client(const sockaddr_in& address, SSL_CTX* context, in_addr_t source = INADDR_LOOPBACK)
      : socket_(socket(AF_INET, SOCK_STREAM, 0)), tls_(nullptr, SSL_free) {
    const timeval limit{20, 0};  // a test that would hang fails instead
    setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
    sockaddr_in own{};
    own.sin_family = AF_INET;
    own.sin_addr.s_addr = htonl(source);
    if (source != INADDR_LOOPBACK) {
      EXPECT_EQ(bind(socket_, reinterpret_cast<const sockaddr*>(&own), sizeof(own)), 0);
    }
    EXPECT_EQ(connect(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof(address)), 0);
    if (context == nullptr) return;
    tls_.reset(SSL_new(context));
    SSL_set_fd(tls_.get(), socket_);
    EXPECT_EQ(SSL_connect(tls_.get()), 1);
  }
  Client(Client&& other) noexcept
      : socket_(std::exchange(other.socket_, -1)), tls_(std::move(other.tls_)) {}
  ~Client() {
    if (socket_ >= 0) close(socket_);
  }

  bool Send(const std::string& bytes) const {
    const auto size = static_cast<ssize_t>(bytes.size());
    if (tls_) return SSL_write(tls_.get(), bytes.data(), static_cast<int>(size)) == size;
    return send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL) == size;
  }
  void EndSending() const { shutdown(socket_, SHUT_WR); }
  // Reads to the end, and returns whether that was a reset.
  bool EndsWithReset() const {
    errno = 0;
    ReadToEnd();
    return errno == ECONNRESET;
  }
  // Reads until `end` has come or the connection has ended.
  std::string ReadTo(const std::string& end) const {
    std::string all;
    char c;
    while (!all.ends_with(end) && Read(&c, 1) == 1) all += c;
    return all;
  }
  std::string ReadToEnd() const {
    std::string all;
    std::string piece(1 << 16, 0);
    for (ssize_t size; (size = Read(piece.data(), piece.size())) > 0;) {
      all.append(piece, 0, static_cast<size_t>(size));
    }
    return all;
  }
  std::string Get(const std::string& target) const {
    Send("GET " + target + " HTTP/1.1\r\nHost: a\r\n\r\n");
    return ReadTo("GET " + target + " ");
  }

 private:
  ssize_t Read(char* buffer, size_t size) const {
    if (tls_) return SSL_read(tls_.get(), buffer, static_cast<int>(size));
    return recv(socket_, buffer, size, 0);
  }

  int socket_;
  std::unique_ptr<SSL, decltype(&SSL_free)> tls_;
};

// The parameter says whether clients use TLS.
class HttpServerTest : public testing::TestWithParam<bool> {
 protected:
  void Start(const HttpLimits& limits = {}) {
    server_ = std::make_unique<HttpServer>(limits, &handler_, INT_MAX, certificates_.server());
    const auto ports = server_->Listen({{"127.0.0.1", 0, GetParam()}});
    ASSERT_TRUE(ports.ok()) << ports.status();
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    address_.sin_port = htons(static_cast<uint16_t>(ports->front()));
  }
  void TearDown() override { handler_.LetGo(); }

  Client Connect() const { return {address_, GetParam() ? certificates_.client() : nullptr}; }
  std::vector<Client> Connect(size_t count) const {
    std::vector<Client> clients;
    for (size_t i = 0; i < count; ++i) clients.push_back(Connect());
    return clients;
  }
  void ExpectAnswer() const { EXPECT_TRUE(Connect().Get("/quick").starts_with("HTTP/1.1 200")); }

  const TestCertificates certificates_;
  sockaddr_in address_{};
  EchoHandler handler_;
  std::unique_ptr<HttpServer> server_;
};

INSTANTIATE_TEST_SUITE_P(WithoutTlsAndWith, HttpServerTest, testing::Bool());

TEST_P(HttpServerTest, RequestsInOnePacketAreAnsweredInOrder) {
  Start();
  const Client client = Connect();
  client.Send(
      "PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc"
      "GET /b HTTP/1.1\r\nHost: a\r\n\r\nGET /c HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  const std::string all = client.ReadToEnd();
  const size_t a = all.find("PUT /a abc");
  const size_t b = all.find("GET /b");
  const size_t c = all.find("GET /c");
  EXPECT_TRUE(a < b && b < c && c != std::string::npos) << all;
}

TEST_P(HttpServerTest, NothingBehindARefusedRequestIsRead) {
  Start();
  const std::string next = "GET /next HTTP/1.1\r\nHost: a\r\n\r\n";
  for (const char* request :
       {"GET /refused HTTP/1.1\r\nHost: a\r\n\r\n",
        "PUT /refused HTTP/1.1\r\nHost: a\r\nContent-Length: 1000\r\n\r\n",
        "PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 99999999\r\n\r\n", "malformed\r\n\r\n"}) {
    const Client client = Connect();
    client.Send(request + next);
    const std::string all = client.ReadToEnd();
    EXPECT_TRUE(all.starts_with("HTTP/1.1 4")) << all;
    EXPECT_EQ(all.find("/next"), std::string::npos) << all;
  }
}

TEST_P(HttpServerTest, AClientThatAsksFirstIsToldToGoOn) {
  Start();
  const Client client = Connect();
  client.Send("PUT /a HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n");
  EXPECT_EQ(client.ReadTo("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  client.Send("abc");
  EXPECT_TRUE(client.ReadTo("abc").ends_with("PUT /a abc"));
}

TEST_P(HttpServerTest, RequestsThatWaitLeaveRoomForThoseThatDoNot) {
  Start();
  const std::vector<Client> clients = Connect(60);
  for (size_t i = 0; i < clients.size(); ++i) {
    clients[i].Send(std::string("GET ") + (i % 2 == 0 ? "/key" : "/quorum") +
                    " HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  }
  handler_.AwaitWaiting(24 + 4);
  ExpectAnswer();
  handler_.LetGo();
  for (const Client& client : clients) EXPECT_TRUE(client.ReadToEnd().starts_with("HTTP/1.1 200"));
}

constexpr char kGetKey[] = "GET /key HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";

TEST_P(HttpServerTest, ARequestBeyondTheLimitIsRefusedAtOnce) {
  Start({.requests = 2});
  const std::vector<Client> clients = Connect(3);
  clients[0].Send(kGetKey);
  clients[1].Send(kGetKey);
  handler_.AwaitWaiting(2);
  clients[2].Send(kGetKey);
  EXPECT_TRUE(clients[2].ReadToEnd().starts_with("HTTP/1.1 429"));
  ExpectAnswer();
}

TEST_P(HttpServerTest, ARequestDoesNotWaitForEver) {
  Start({.probe_turn = milliseconds(10)});
  const std::vector<Client> clients = Connect(5);
  for (int i = 0; i < 5; ++i) {
    handler_.AwaitWaiting(i);
    clients[i].Send("GET /quorum HTTP/1.1\r\nHost: a\r\n\r\n");
  }
  EXPECT_TRUE(clients[4].ReadTo("too_many").starts_with("HTTP/1.1 429"));
}

TEST_P(HttpServerTest, SlowBodiesGiveWayToOtherRequests) {
  // With such a limit, there is room for two large bodies.
  Start({.body_bytes = 256 << 20, .patience = milliseconds(1000)});
  const std::string head = "PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 20000\r\n";
  const std::vector<Client> clients = Connect(2);
  for (const Client& client : clients) {
    client.Send(head + "Expect: 100-continue\r\n\r\n");
    EXPECT_EQ(client.ReadTo("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  }
  const Client other = Connect();
  other.Send(head + "\r\n" + std::string(19'999, 'a') + "z");
  EXPECT_TRUE(other.ReadTo("az").starts_with("HTTP/1.1 200"));
}

TEST_P(HttpServerTest, ABodyThatGetsNoTurnIsRefusedAtANamedLimit) {
  Start({.body_bytes = 256 << 20, .turn = milliseconds(50)});
  const std::string head =
      "PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 20000\r\nExpect: 100-continue\r\n\r\n";
  const std::vector<Client> clients = Connect(3);
  const uint64_t before = StandaloneBudget()->refusals().count(Limit::kBufferMemory);
  std::vector<bool> may_send;
  for (const Client& client : clients) {
    client.Send(head);
    may_send.push_back(client.ReadTo("\r\n\r\n").starts_with("HTTP/1.1 100"));
  }
  EXPECT_EQ(may_send, std::vector({true, true, false}));
  EXPECT_EQ(StandaloneBudget()->refusals().count(Limit::kBufferMemory), before + 1);
}

TEST_P(HttpServerTest, AClientThatTakesNoAnswerGivesWayWhenOthersNeedTheMemory) {
  Start({.unsent_bytes = 1 << 20, .patience = milliseconds(20)});
  handler_.LetGo();
  const Client slow = Connect();
  slow.Send("GET /data HTTP/1.1\r\nHost: a\r\n\r\n");
  slow.ReadTo("x");
  EXPECT_TRUE(Connect().Get("/key").starts_with("HTTP/1.1 200"));
  EXPECT_LT(slow.ReadToEnd().size(), size_t{31} << 20);
}

// With TLS, all connections of these tests have the same certificate, and so are one client.
using HttpOfTwoClientsTest = HttpServerTest;
INSTANTIATE_TEST_SUITE_P(WithoutTls, HttpOfTwoClientsTest, testing::Values(false));

TEST_P(HttpOfTwoClientsTest, AnotherClientDoesNotWaitForOneThatTakesNoAnswer) {
  Start({.unsent_bytes = 1 << 20, .patience = std::chrono::hours(1)});
  handler_.LetGo();
  const Client slow = Connect();
  slow.Send("GET /data HTTP/1.1\r\nHost: a\r\n\r\n");
  slow.ReadTo("x");
  const Client other(address_, /*context=*/nullptr, INADDR_LOOPBACK + 1);
  for (int i = 0; i < 5; ++i) ASSERT_TRUE(other.Get("/key").starts_with("HTTP/1.1 200"));
}

TEST(TurnsTest, AClientThatMayPassAPauseGetsTheNextFreeTurn) {
  Turns turns(1, [](uint64_t client) { return client == 2; });
  auto running = turns.Ask([] {}, {.client = 1});
  const auto careless = turns.Ask([] {}, {.client = 1});
  auto quiet = turns.Ask([] {}, {.client = 2});
  turns.Pause(true);
  running.reset();
  EXPECT_TRUE(quiet->has_turn() && quiet->has_passed_pause());
  quiet.reset();
  EXPECT_FALSE(careless->has_turn());
  turns.Pause(false);
  EXPECT_TRUE(careless->has_turn() && !careless->has_passed_pause());
}

TEST_P(HttpServerTest, ClientsThatSayHalfGiveWay) {
  Start({.connections = 40});
  std::vector<Client> clients;
  for (int i = 0; i < 50; ++i) {
    clients.push_back(Connect());
    clients.back().Get("/quick");
    clients.back().Send("GET /slow HTTP/1.1\r\nHo");
  }
  ExpectAnswer();
  EXPECT_EQ(clients[0].ReadToEnd(), "");  // it had waited longer than others
}

TEST_P(HttpServerTest, AClientMaySpeakAtTheMomentAtWhichItGivesWay) {
  Start({.connections = 2});
  const std::vector<Client> clients = Connect(2);
  clients.front().Get("/quick");
  clients.back().Send("GET /hold HTTP/1.1\r\nHost: a\r\n\r\n");
  handler_.AwaitWaiting(1);
  // The server finds both at once: that there is one too many, and that the first has spoken.
  clients.front().Send("GET ");
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
  server_->Take(rpc::Accepted::Plain(ends[0]));
  handler_.LetGo();
  EXPECT_EQ(clients.front().ReadToEnd(), "");
  ExpectAnswer();
  close(ends[1]);
}

TEST_P(HttpServerTest, ClientsThatDoNotTakeTheirAnswersHoldNoThread) {
  Start();
  const std::vector<Client> clients = Connect(6);  // more than there are turns
  for (const Client& client : clients) client.Send("GET /large HTTP/1.1\r\nHost: a\r\n\r\n");
  for (const Client& client : clients) client.ReadTo("\r\n\r\n");  // it is being sent
  ExpectAnswer();
}

TEST_P(HttpServerTest, AHeaderHasToComeInTime) {
  Start({.head = milliseconds(500)});
  const Client client = Connect();
  // The time is for the header as a whole: single bytes don't prolong it.
  client.Send("GET /a HTTP/1.1\r\n");
  const auto begin = std::chrono::steady_clock::now();
  while (client.Send("X") && std::chrono::steady_clock::now() - begin < milliseconds(1000)) {
    std::this_thread::sleep_for(milliseconds(10));
  }
  EXPECT_TRUE(client.ReadToEnd().starts_with("HTTP/1.1 408"));
}

TEST_P(HttpServerTest, ABodyHasToComeInTime) {
  Start({.body = milliseconds(50)});
  const Client client = Connect();
  client.Send("PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nab");
  EXPECT_TRUE(client.ReadToEnd().starts_with("HTTP/1.1 408"));
}

TEST_P(HttpServerTest, AnAnswerHasToBeTakenInTime) {
  Start({.answer = milliseconds(50)});
  const Client client = Connect();
  client.Send("GET /large HTTP/1.1\r\nHost: a\r\n\r\n");
  std::this_thread::sleep_for(milliseconds(200));  // nothing tells a client that does not read
  EXPECT_LT(client.ReadToEnd().size(), size_t{32} << 20);
}

TEST_P(HttpServerTest, IdleConnectionsEnd) {
  Start({.idle = milliseconds(50)});
  const Client client = Connect();
  client.Get("/a");
  EXPECT_EQ(client.ReadToEnd(), "");
}

TEST_P(HttpServerTest, AStopFinishesWhatCameWhole) {
  Start();
  const Client idle = Connect();
  idle.Get("/quick");
  const Client half = Connect();
  half.Send("GET /half HTTP/1.1\r\n");
  const Client waiting = Connect();
  waiting.Send("GET /key HTTP/1.1\r\nHost: a\r\n\r\n");
  handler_.AwaitWaiting(1);
  std::thread stop(
      [this] { server_->Stop(std::chrono::system_clock::now() + std::chrono::seconds(20)); });
  EXPECT_EQ(idle.ReadToEnd(), "");
  EXPECT_EQ(half.ReadToEnd(), "");
  handler_.LetGo();
  EXPECT_TRUE(waiting.ReadToEnd().ends_with("GET /key "));
  stop.join();
}

TEST_P(HttpServerTest, AStopCutsOffWhatTakesTooLong) {
  Start();
  const Client client = Connect();
  client.Send("GET /key HTTP/1.1\r\nHost: a\r\n\r\n");
  handler_.AwaitWaiting(1);
  std::thread stop(
      [this] { server_->Stop(std::chrono::system_clock::now() + std::chrono::milliseconds(50)); });
  EXPECT_EQ(client.ReadToEnd(), "");
  handler_.LetGo();
  stop.join();
}

constexpr char kGetWatched[] = "GET /key/watched HTTP/1.1\r\nHost: a\r\n\r\n";
constexpr char kGetLong[] = "GET /long HTTP/1.1\r\nHost: a\r\n\r\n";

TEST_P(HttpServerTest, AHandlerLearnsThatItsClientHasGone) {
  Start({.unwatched = milliseconds(0)});
  {
    const Client client = Connect();
    ASSERT_TRUE(client.Get("/quick").starts_with("HTTP/1.1 200"));  // nothing is left unread
    client.Send(kGetWatched);
    handler_.AwaitWaiting(1);
    ExpectAnswer();
    EXPECT_FALSE(handler_.client_left());
  }
  for (int i = 0; i < 1000 && !handler_.client_left(); ++i) ExpectAnswer();
  EXPECT_TRUE(handler_.client_left());
}

TEST_P(HttpServerTest, AClientThatOnlyStopsSendingGetsItsAnswer) {
  Start({.unwatched = milliseconds(0)});
  const Client client = Connect();
  client.Send(kGetWatched);
  handler_.AwaitWaiting(1);
  client.EndSending();
  EXPECT_EQ(client.ReadTo("H"), "H");
  ExpectAnswer();
  EXPECT_FALSE(handler_.client_left());
  handler_.LetGo();
  EXPECT_EQ(
      client.ReadToEnd(),
      "TTP/1.1 200 OK\r\nContent-Length: 17\r\nKeep-Alive: timeout=55\r\n\r\nGET /key/watched ");
}

TEST_P(HttpServerTest, TheRequestBehindALongAnswerIsAnsweredAfterIt) {
  Start({.unwatched = milliseconds(0)});
  const Client client = Connect();
  client.Send(kGetLong);
  EXPECT_TRUE(client.ReadTo("one ").ends_with("\r\n\r\n4\r\none "));
  client.Send("GET /next HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  ExpectAnswer();
  handler_.LetGo();
  EXPECT_TRUE(client.ReadTo("GET /next ").starts_with("\r\n4\r\ntwo \r\n0\r\n\r\nHTTP/1.1 200"));
  EXPECT_FALSE(client.EndsWithReset());
}

TEST_P(HttpServerTest, LongAnswersLeaveRoomForShortOnes) {
  Start();
  const std::vector<Client> clients = Connect(24);
  for (const Client& client : clients) {
    client.Send(kGetLong);
    ASSERT_TRUE(client.ReadTo("one ").starts_with("HTTP/1.1 200"));
  }
  const Client writer = Connect();
  writer.Send("PUT /a HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc");
  EXPECT_TRUE(writer.ReadTo("abc").starts_with("HTTP/1.1 200"));
}

TEST_P(HttpServerTest, ALongAnswerThatFailsEndsWithAReset) {
  Start();
  const Client client = Connect();
  client.Send("GET /broken HTTP/1.0\r\n\r\n");
  EXPECT_TRUE(client.EndsWithReset());
}

TEST_P(HttpServerTest, AChunkedAnswerThatFailsHasNoLastChunk) {
  Start();
  const Client client = Connect();
  client.Send("GET /broken HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_TRUE(client.ReadToEnd().ends_with("3\r\ntwo\r\n"));
}

TEST_P(HttpServerTest, ALongAnswerThatAStopCutsOffEndsWithAReset) {
  Start();
  const Client client = Connect();
  client.Send("GET /long HTTP/1.0\r\n\r\n");
  handler_.AwaitWaiting(1);
  std::thread stop([this] { server_->Stop(std::chrono::system_clock::now()); });
  EXPECT_TRUE(client.EndsWithReset());
  handler_.LetGo();
  stop.join();
}

constexpr char kGetEvents[] = "GET /events HTTP/1.1\r\nHost: a\r\n\r\n";

TEST_P(HttpServerTest, AStreamComesInPieces) {
  Start();
  const Client client = Connect();
  client.Send(std::string(kGetEvents) + kGetEvents);  // what follows a stream is not answered
  handler_.streams().Send("one ");
  EXPECT_TRUE(client.ReadTo("one ").ends_with("\r\n\r\none "));
  handler_.streams().Send("two ");
  handler_.streams().Send("last", /*is_last=*/true);
  EXPECT_EQ(client.ReadToEnd(), "two last");
  handler_.streams().AwaitOpen(0);
}

TEST_P(HttpServerTest, AStreamIsNotAskedForMoreThanItsClientTakes) {
  Start();
  const Client client = Connect();
  client.Send(kGetEvents);
  handler_.streams().Send(std::string(32 << 20, 'x'));
  client.ReadTo("x");  // it is being sent
  ExpectAnswer();
  EXPECT_EQ(handler_.streams().asked(), 0);
  std::thread next([this] { handler_.streams().Send("last", /*is_last=*/true); });
  EXPECT_EQ(client.ReadToEnd().size(), (32 << 20) - 1 + 4);
  next.join();
}

TEST_P(HttpServerTest, AStreamWithoutNewsShowsThatItLives) {
  Start({.heartbeat = milliseconds(10)});
  const Client client = Connect();
  client.Send(kGetEvents);
  handler_.streams().Send("one ");
  EXPECT_TRUE(client.ReadTo("beat beat ").ends_with("one beat beat "));
  handler_.streams().Send("last", /*is_last=*/true);
  EXPECT_TRUE(client.ReadToEnd().ends_with("last"));
}

TEST_P(HttpServerTest, AStreamEndsWithItsClient) {
  Start();
  {
    const Client client = Connect();
    client.Send(kGetEvents);
    handler_.streams().Send("one ");
    client.ReadTo("one ");
  }
  handler_.streams().AwaitOpen(0);
}

TEST_P(HttpServerTest, AStreamEndsWithAClientThatLeavesBeforeTheFirstPiece) {
  Start();
  {
    const Client client = Connect();
    client.Send(kGetEvents);
    handler_.streams().AwaitOpen(1);
  }
  handler_.streams().AwaitOpen(0);
}

TEST_P(HttpServerTest, StreamsLeaveRoomForOthers) {
  Start({.connections = 48, .streams = 8});
  const std::vector<Client> clients = Connect(8);
  for (const Client& client : clients) client.Send(kGetEvents);
  handler_.streams().AwaitOpen(8);
  const Client refused = Connect();
  refused.Send(kGetEvents);
  EXPECT_TRUE(refused.ReadTo("too_many").starts_with("HTTP/1.1 429"));
  const Client renews_lease = Connect();
  renews_lease.Send("GET /lease HTTP/1.1\r\nHost: a\r\n\r\n");
  handler_.streams().AwaitOpen(9);
  const std::vector<Client> idle = Connect(50);
  for (const Client& client : idle) client.Get("/quick");
  ExpectAnswer();
  handler_.streams().AwaitOpen(9);
}

TEST_P(HttpServerTest, AStopWaitsForTheEndOfStreams) {
  Start();
  const Client client = Connect();
  client.Send(kGetEvents);
  handler_.streams().Send("one ");
  EXPECT_TRUE(client.ReadTo("one ").ends_with("\r\n\r\none "));
  std::thread stop(
      [this] { server_->Stop(std::chrono::system_clock::now() + std::chrono::seconds(20)); });
  handler_.streams().Send("last", /*is_last=*/true);
  EXPECT_EQ(client.ReadToEnd(), "last");
  stop.join();
}

TEST_P(HttpServerTest, AStopCutsOffStreamsThatDoNotEnd) {
  Start();
  const Client client = Connect();
  client.Send(kGetEvents);
  handler_.streams().AwaitOpen(1);
  server_->Stop(std::chrono::system_clock::now());
  EXPECT_EQ(client.ReadToEnd(), "");
  handler_.streams().AwaitOpen(0);
}

}  // namespace
}  // namespace raftkv::server
