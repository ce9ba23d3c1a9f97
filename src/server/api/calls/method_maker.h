// Makes a row of the table of calls into a method, which takes each call down the request path: parse,
// authenticate, admit, serve. Only call_table.cc uses it.
#pragma once

#include "server/admission/field_checks.h"
#include "server/api/client_services.h"
#include "server/api/stuck_calls.h"

namespace raftkv::server {

class MethodMaker {
 public:
  explicit MethodMaker(ClientServices* services) : services_(services) {}

  // Returns a method with one request and one response. The gate checks each call before `serve` gets it.
  template <typename Right, typename Api, typename Request, typename Result>
  Method Unary(const CallSpec& spec, Api* api,
               void (Api::*serve)(Request, const RequestContext&, Done<Result>)) const {
    return Serving<Right, Request, Result>(spec, std::bind_front(serve, api));
  }

  // Does the same for a small read. `query` runs after a read barrier, and may wait for the disk.
  template <typename Right, typename Api, typename Request, typename Response>
  Method Query(const CallSpec& spec, const Api* api,
               StatusOr<Response> (Api::*query)(const Request&) const) const {
    const auto serve = [path = &services_->path, is_serializable = spec.Has(kSerializable), api,
                        query](Request request, const RequestContext& context,
                               Done<Response> done) {
      path->Query<Response>(is_serializable, context,
                            std::bind_front(query, api, std::move(request)), std::move(done));
    };
    return Serving<Right, Request, Response>(spec, serve);
  }

  // Returns a method that exchanges messages with its client, or that must learn when the client has
  // gone. Such a method asks the gate itself, because each message may need other rights.
  template <typename Right, typename Request, typename Api>
  Method TwoWay(CallSpec spec, bool streams, Api* api, void (Api::*serve)(StreamCall*)) const {
    spec.rules = &kRulesOf<Request, Right>;
    Method method = Declare(spec, streams);
    method.serve_stream =
        [s = services_, spec = &services_->stream_specs.emplace_back(spec), api, serve,
         counts = services_->calls.Add(spec.path, "bidi_stream")](StreamCall* call) {
          call->timer.Start(counts);
          call->spec = spec;
          s->gate.Recognize(&call->context);
          if (call->context.caller) call->user = call->context.caller->user;
          ++s->recorder.CountsOf(SenderOf(call->context))->calls;
          (api->*serve)(call);
        };
    return method;
  }

  // Returns a method with one request and many responses. It asks the gate itself too.
  template <typename Right, typename Request>
  Method Download(CallSpec spec, std::function<void(const CallSpec&, ServerCall*)> serve) const {
    spec.rules = &kRulesOf<Request, Right>;
    Method method = Declare(spec, /*streams=*/true);
    method.serve = [spec, serve = std::move(serve),
                    counts = services_->calls.Add(spec.path, "server_stream")](ServerCall* call) {
      call->timer.Start(counts);
      serve(spec, call);
    };
    return method;
  }

 private:
  template <typename Right, typename Request, typename Result>
  Method Serving(CallSpec spec, auto serve) const {
    spec.rules = &kRulesOf<Request, Right>;
    Method method = Declare(spec, /*streams=*/false);
    method.serve = [s = services_, spec, counts = services_->calls.Add(spec.path, "unary"),
                    serve](ServerCall* call) {
      call->timer.Start(counts);
      Request request;
      if (const Status status = Take(s, spec, call, &request); !status.ok())
        return call->Finish(status, nullptr);
      s->gate.Pass<Result>(call, spec, std::move(request), serve);
    };
    return method;
  }

  Method Declare(const CallSpec& spec, bool streams) const {
    Admission* const admission = &services_->admission;
    Method method{spec};
    method.streams = streams;
    method.cost = CallCost::Of(spec.kind, admission->memory(), services_->txn_ops_max);
    if (IsRateLimited(spec.kind)) method.admission = admission;
    return method;
  }

  // Reads the request. Returns why this member does not take it, whoever has sent it.
  template <typename Request>
  static Status Take(ClientServices* s, const CallSpec& spec, ServerCall* call, Request* request) {
    RequestContext& context = call->context;
    call->trace.Begin(&s->recorder, spec.path, call->timer.start());
    const Health health = s->path.health();
    if (!health.is_stuck()) RAFTKV_RETURN_IF_ERROR(s->path.CheckLeader(context));
    if (!call->Read(request))
      return {Code::kInternal, "raftkv: the request is not a valid message"};
    call->trace.SetRequest(*request);
    context.trace = &call->trace;
    if (s->admission.limits_rates() && context.client != nullptr &&
        PaceOf(*request) == Pace::kDeletion) {
      call->charges_vain_deletion = &s->admission;
    }
    if constexpr (requires { CheckFields(*request); })
      RAFTKV_RETURN_IF_ERROR(CheckFields(*request));
    if (Status turn = context.CheckTurn(); !turn.ok() && !IsRead(*request, spec.kind, context))
      return turn;
    if (SendsAway(health, context) && !spec.Has(kWhileStuck) &&
        !IsServedWhileStuck(*request, health))
      return RefusalWhileStuck(health, IsChange(spec.kind), context);
    return Status::Ok();
  }

  ClientServices* const services_;
};

}  // namespace raftkv::server
