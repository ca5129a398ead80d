// In C++20, libstdc++ 12 leaves it to each source to compile std::string, and the linker keeps the
// first copy. This optimised one comes first in a quick build. It halves the instructions that the
// unoptimised command takes to start, and the tests start it thousands of times.
#include <string>
#include <vector>

template class std::basic_string<char>;
template class std::vector<std::string>;
