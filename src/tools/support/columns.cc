#include "tools/support/columns.h"

#include <fmt/core.h>

#include <algorithm>

#include "common/formats/terminal.h"

namespace raftkv::tools {
namespace {

void WidenColumns(const TableRow& row, size_t width_max, std::vector<size_t>* widths) {
  widths->resize(std::max(widths->size(), row.size()));
  for (size_t i = 0; i < row.size(); ++i) {
    if (row[i].size() <= width_max) (*widths)[i] = std::max((*widths)[i], row[i].size());
  }
}

}  // namespace

std::string PlainTable(const std::vector<TableRow>& rows, size_t width_max) {
  std::vector<size_t> widths;
  for (const TableRow& row : rows) WidenColumns(row, width_max, &widths);
  std::string text;
  for (const TableRow& row : rows) {
    for (size_t i = 0; i + 1 < row.size(); ++i) text += fmt::format("{:<{}}  ", row[i], widths[i]);
    text += row.back() + "\n";
  }
  return text;
}

std::string EscapedTable(std::vector<TableRow> rows) {
  constexpr size_t kWidthMax = 60;  // one long key must not widen all lines
  for (TableRow& row : rows) {
    for (std::string& cell : row) cell = cell.empty() ? "-" : EscapeControls(cell);
  }
  return PlainTable(rows, kWidthMax);
}

std::string FramedTable(const TableRow& headings, const std::vector<TableRow>& rows) {
  std::vector<size_t> widths;
  WidenColumns(headings, SIZE_MAX, &widths);
  for (const TableRow& row : rows) WidenColumns(row, SIZE_MAX, &widths);
  std::string rule = "+";
  for (const size_t width : widths) rule += std::string(width + 2, '-') + "+";
  rule += "\n";
  std::string out = rule + "|";
  for (size_t column = 0; column < headings.size(); ++column) {
    const size_t padding = widths[column] - headings[column].size();
    out += std::string(padding / 2 + 1, ' ') + headings[column] +
           std::string(padding - padding / 2 + 1, ' ') + "|";
  }
  out += "\n" + rule;
  for (const TableRow& row : rows) {
    out += "|";
    for (size_t column = 0; column < row.size(); ++column) {
      out += std::string(widths[column] - row[column].size() + 1, ' ') + row[column] + " |";
    }
    out += "\n";
  }
  return out + rule;
}

}  // namespace raftkv::tools
