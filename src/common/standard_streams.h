// Makes sure that a program has its three standard streams before it does anything else.
#pragma once

namespace raftkv {

// Opens /dev/null for each of the descriptors 0, 1 and 2 that was closed when the program was
// started (as by the shell's `2>&-`). Otherwise the next file that the program opens would get that
// number, and output for a terminal or a log would be written into it. As with a closed descriptor,
// writing to the new one fails; reading returns the end of the file. Ends the program with exit
// code 1 if /dev/null can't be opened.
//
// Call this first in main. Linking it into a program also makes it run earlier, before the
// libraries that the program uses are initialized.
void OpenStandardStreams();

}  // namespace raftkv
