-- nginx loads this before any other script. It replaces the library of that name, of which certificates.lua needs nothing.
jit.off() -- the sandbox forbids generated code
