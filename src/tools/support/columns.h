// Lays out rows of text in columns. All rows of a table must have the same number of cells.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

namespace raftkv::tools {

using TableRow = std::vector<std::string>;

// Aligns the cells to the left, two spaces apart. A cell longer than `width_max` does not widen its
// column.
std::string PlainTable(const std::vector<TableRow>& rows, size_t width_max = SIZE_MAX);

// Works like PlainTable, for text that clients chose: escapes it, and shows an empty cell as a dash.
std::string EscapedTable(std::vector<TableRow> rows);

// Draws a table as etcdctl does: a frame of +, - and |, centered headings, right-aligned cells.
std::string FramedTable(const TableRow& headings, const std::vector<TableRow>& rows);

}  // namespace raftkv::tools
