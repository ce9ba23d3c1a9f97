// Exports metrics under etcd's names too, so that dashboards and alerts for etcd keep working.
#pragma once

#include <prometheus/metric_family.h>

#include <vector>

namespace raftkv::server {

// Adds a copy of each metric for which etcd has one with the same meaning.
void AddEtcdNames(std::vector<prometheus::MetricFamily>* families);

}  // namespace raftkv::server
