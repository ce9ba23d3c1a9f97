"""Takes the order of ties out of sorted ranges, because etcd's sort is not stable."""

import itertools
import operator

from compare.calls import Answer, Call, Fields, Message

_SORTED_BY = {"VERSION": "version", "CREATE": "create_revision", "MOD": "mod_revision", "VALUE": "value"}


def forget_order_of_ties(sent: Call, answer: Answer) -> None:
    for response in answer.messages:
        (_in_txn if sent.method == "KV/Txn" else _in_range)(sent.fields, response)


def _in_txn(request: Fields, response: Message) -> None:
    for asked, answered in zip(request.get("success" if response.succeeded else "failure", ()), response.responses):
        if "request_txn" in asked:
            _in_txn(asked["request_txn"], answered.response_txn)
        elif "request_range" in asked:
            _in_range(asked["request_range"], answered.response_range)


def _in_range(request: Fields, response: Message) -> None:
    name = _SORTED_BY.get(request.get("sort_target", ""))
    if not name or not response.kvs:
        return
    ties = [sorted(group, key=operator.attrgetter("key"))
            for _, group in itertools.groupby(response.kvs, operator.attrgetter(name))]
    if response.more:  # The limit may have kept other keys of the last tie.
        ties[-1] = [type(each)(**{name: getattr(each, name)}) for each in ties[-1]]
    kvs = [each.SerializeToString() for tie in ties for each in tie]
    del response.kvs[:]
    for each in kvs:
        response.kvs.add().ParseFromString(each)
