// HttpServer with real sockets, with TLS and without, and a handler that the test holds in its hand.
#include "server/http/http_server.h"

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <condition_variable>
#include <map>
#include <mutex>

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
    open_.begin()->second([bytes, is_last] { return HttpStream::Piece{bytes, is_last}; });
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
    if (head.target.starts_with("/key") || head.target == "/long") return HttpWait::kKeys;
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
  HttpAnswer Answer(const HttpRequest& request, bool close) const override {
    if (request.target == "/long") return {"HTTP/1.1 one ", [this] { return SecondPiece(); }};
    if (request.target == "/broken") {
      return {"HTTP/1.1 one ", [] { return HttpAnswer{"two", nullptr, HttpAnswer::End::kReset}; }};
    }
    if (request.target == "/key/watched") {
      std::lock_guard lock(mutex_);
      client_left_ = request.client_left;
    }
    if (WaitsFor(request) != HttpWait::kNothing) Wait();
    const std::string body = request.target == "/large"
                                 ? std::string(32 << 20, 'x')
                                 : request.method + " " + request.target + " " + request.body;
    return {"HTTP/1.1 200 OK\r\nContent-Length: " + std::to_string(body.size()) +
            (close ? "\r\nConnection: close" : "") + "\r\n\r\n" + body};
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
    return {"two "};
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
  Client(const sockaddr_in& address, SSL_CTX* context)
      : socket_(socket(AF_INET, SOCK_STREAM, 0)), tls_(nullptr, SSL_free) {
    const timeval limit{20, 0};  // a test that would hang fails instead
    setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof(limit));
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
  void Start(const HttpTimes& times = {}) {
    const int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    address_.sin_family = AF_INET;
    address_.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    ASSERT_EQ(bind(listener, reinterpret_cast<sockaddr*>(&address_), sizeof(address_)), 0);
    socklen_t size = sizeof(address_);
    getsockname(listener, reinterpret_cast<sockaddr*>(&address_), &size);
    ASSERT_EQ(listen(listener, SOMAXCONN), 0);
    server_ = std::make_unique<HttpServer>(std::vector<HttpServer::Socket>{{listener, GetParam()}},
                                           1 << 20, &handler_,
                                           rpc::ByteStreams(certificates_.server()), times);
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
  int answered = 0;
  for (const Client& client : clients) {
    const std::string answer = client.ReadToEnd();
    answered += answer.starts_with("HTTP/1.1 200") ? 1 : 0;
    EXPECT_TRUE(answer.starts_with("HTTP/1.1 200") || answer.starts_with("HTTP/1.1 429"));
  }
  EXPECT_GE(answered, 24 + 4);
}

TEST_P(HttpServerTest, SlowBodiesGiveWayToOtherRequests) {
  Start({.patience = milliseconds(0)});
  const std::vector<Client> clients = Connect(24);
  for (const Client& client : clients) {
    client.Send("PUT /a HTTP/1.1\r\nHost: a\r\nExpect: 100-continue\r\nContent-Length: 3\r\n\r\n");
    EXPECT_EQ(client.ReadTo("\r\n\r\n"), "HTTP/1.1 100 Continue\r\n\r\n");
  }
  const Client other = Connect();
  other.Send("PUT /b HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\n\r\nabc");
  EXPECT_TRUE(other.ReadTo("abc").ends_with("PUT /b abc"));
  EXPECT_EQ(clients[0].ReadToEnd(), "");
  clients[1].Send("abc");
  EXPECT_TRUE(clients[1].ReadTo("abc").ends_with("PUT /a abc"));
}

TEST_P(HttpServerTest, ClientsThatSayNothingOrHalfGiveWay) {
  Start();
  const std::vector<Client> clients = Connect(300);
  for (size_t i = 0; i < clients.size(); i += 2) clients[i].Send("GET /slow HTTP/1.1\r\nHo");
  ExpectAnswer();
  EXPECT_EQ(clients[1].ReadToEnd(), "");  // it had waited longer than others
}

TEST_P(HttpServerTest, AClientMaySpeakAtTheMomentAtWhichItGivesWay) {
  Start();
  const std::vector<Client> clients = Connect(256);
  clients.back().Send("GET /hold HTTP/1.1\r\nHost: a\r\n\r\n");
  handler_.AwaitWaiting(1);
  // The server finds both at once: that there is one too many, and that the first has spoken.
  clients.front().Send("GET ");
  std::array<int, 2> ends{};
  ASSERT_EQ(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends.data()), 0);
  server_->Take({ends[0], GetParam()});
  handler_.LetGo();
  EXPECT_EQ(clients.front().ReadToEnd(), "");
  ExpectAnswer();
  close(ends[1]);
}

TEST_P(HttpServerTest, ClientsThatDoNotTakeTheirAnswersHoldNoThread) {
  Start();
  const std::vector<Client> clients = Connect(40);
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
  EXPECT_EQ(client.ReadToEnd(), "TTP/1.1 200 OK\r\nContent-Length: 17\r\n\r\nGET /key/watched ");
}

TEST_P(HttpServerTest, TheRequestBehindALongAnswerIsAnsweredAfterIt) {
  Start({.unwatched = milliseconds(0)});
  const Client client = Connect();
  client.Send(kGetLong);
  EXPECT_EQ(client.ReadTo("one "), "HTTP/1.1 one ");
  client.Send("GET /next HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  ExpectAnswer();
  handler_.LetGo();
  EXPECT_TRUE(client.ReadTo("GET /next ").starts_with("two HTTP/1.1 200"));
  EXPECT_FALSE(client.EndsWithReset());
}

TEST_P(HttpServerTest, LongAnswersLeaveRoomForShortOnes) {
  Start();
  const std::vector<Client> clients = Connect(24);
  for (const Client& client : clients) {
    client.Send(kGetLong);
    ASSERT_EQ(client.ReadTo("one "), "HTTP/1.1 one ");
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

TEST_P(HttpServerTest, ALongAnswerThatAStopCutsOffEndsWithAReset) {
  Start();
  const Client client = Connect();
  client.Send(kGetLong);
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
  EXPECT_EQ(client.ReadTo("one "), "one ");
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
  EXPECT_EQ(client.ReadTo("beat beat "), "one beat beat ");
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
  Start();
  const std::vector<Client> clients = Connect(128);
  for (const Client& client : clients) client.Send(kGetEvents);
  handler_.streams().AwaitOpen(128);
  const Client refused = Connect();
  refused.Send(kGetEvents);
  EXPECT_TRUE(refused.ReadToEnd().starts_with("HTTP/1.1 429"));
  const Client renews_lease = Connect();
  renews_lease.Send("GET /lease HTTP/1.1\r\nHost: a\r\n\r\n");
  handler_.streams().AwaitOpen(129);
  const std::vector<Client> idle = Connect(300);
  ExpectAnswer();
  handler_.streams().AwaitOpen(129);
}

TEST_P(HttpServerTest, AStopWaitsForTheEndOfStreams) {
  Start();
  const Client client = Connect();
  client.Send(kGetEvents);
  handler_.streams().Send("one ");
  EXPECT_EQ(client.ReadTo("one "), "one ");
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
