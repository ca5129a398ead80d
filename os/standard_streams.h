#pragma once

namespace hearsay::os {

// The first call of every program. If it was started without standard input, output or error, its
// next socket or file would get that number, and with it whatever is printed. A placeholder takes
// the number instead. Using it fails with EBADF as before, and children do not inherit it.
void reserve_standard_streams();

}  // namespace hearsay::os
