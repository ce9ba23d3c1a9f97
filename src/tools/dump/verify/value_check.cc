#include "tools/dump/verify/value_check.h"

#include <string>
#include <string_view>
#include <utility>

#include "store/records/mvcc.h"
#include "store/records/value_record.h"
#include "store/tables/bounded_iterator.h"

namespace raftkv::tools::dump {

// What can't be read or decoded is left to the check of versions, which reports it.
void CheckValuesKeptApart(store::Engine* engine, store::ValueLayout layout, Findings* findings) {
  const store::FamilyHandle kv = engine->kv();
  const store::BoundedIterator values(engine->db(), kv.get(),
                                      std::string(1, store::kValueKind + 1));
  std::string stub;
  std::string expected;
  for (values->Seek(std::string(1, store::kValueKind)); values->Valid(); values->Next()) {
    const std::string data_key = store::DataKeyOf(values->key().ToStringView());
    const auto report = [&](std::string what, std::string means) {
      findings->Damage("kv", {.family = kv->GetName(), .key = values->key().ToString()},
                       std::move(what), std::move(means));
    };
    if (layout == store::ValueLayout::kInline) {
      report("a value is kept apart, but the applied record says that none is",
             "the applied record is not the one that was written with these values");
      return;
    }
    const rocksdb::Status found = engine->db()->Get({}, kv.get(), data_key, &stub);
    if (found.IsNotFound() || (found.ok() && !store::IsStub(stub))) {
      report("this large value belongs to no version of a key",
             "a version is lost, or a compaction did not remove all of it");
      continue;
    }
    store::DataRecord version;
    if (!found.ok() ||
        !store::DecodeDataRecord(data_key, values->value().ToStringView(), &version).ok()) {
      continue;
    }
    store::EncodeStub(data_key, version, &expected);
    if (stub == expected) continue;
    report("the record of this version is damaged, or does not match its large value",
           "reads of the key fail, or give a wrong version or lease");
  }
}

}  // namespace raftkv::tools::dump
