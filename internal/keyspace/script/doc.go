// Package script runs Lua 5.1 scripts in the environment that Redis 7.2 gives to EVAL: the libraries string, table,
// math, bit, struct, cjson and cmsgpack, and redis (also named server).
//
// # Sandbox
//
// gopher-lua parses, compiles and executes scripts. It checks a context before each instruction, but has neither a
// memory limit nor read-only tables. This package adds both:
//
//  1. [Compile] rewrites each operation that allocates or writes to a table into a call of an intrinsic, a Go function
//     that scripts cannot name.
//  2. Intrinsics and library functions charge their allocations to the run, and check the context in their loops. Only
//     those library functions of gopher-lua that need neither are used.
//  3. Each run has new interpreter states. Runs share only the compiled code and the read-only libraries.
//
// # Differences from Redis
//
//   - A run ends when it exceeds its [Limits]. Garbage counts, so building a long string with .. in a loop reaches the
//     limit much sooner than table.concat does.
//   - A positive integer key below 2^26 costs as much memory as an array of that length. Use large ids as strings.
//   - A script has at most 1 MiB, 20,000 tokens, 2,000 distinct constants, 1,000 functions, 1,000 local variables in
//     scope and 200 syntax levels; each elseif and each operator of a chain is a level, and a loop that contains a
//     function counts as another. Calls nest about 250 deep and replies 1,000 deep. Each level of nested pcalls after
//     the third counts as 4 MiB.
//   - These do not exist: os, coroutine, load, loadstring, string.dump, getfenv, setfenv, newproxy, gcinfo,
//     collectgarbage, weak tables, the implicit arg table, redis.acl_check_cmd, the debugger, cjson.new and
//     cjson.decode_invalid_numbers. goto is a reserved word.
//   - redis.log and redis.set_repl have no effect, nor have shebang flags other than no-writes.
//   - cjson settings and the seed of math.random last for one run. A seed yields other numbers than in Redis.
//   - pairs, cjson and cmsgpack visit array elements first, then other keys in insertion order. The length of a table
//     with holes is its last index, and # honours __len. KEYS and ARGV are not listed by pairs(_G).
//   - Syntax errors and some type errors are worded differently. Type errors do not name the variable.
//   - Strings compare bytewise, whatever the locale. NaN is always formatted as nan. The last digit of ^ and of
//     transcendental functions may differ from the C library's.
//   - A fraction or a number beyond 2^62 becomes a command argument with the fewest digits that identify it. Redis
//     occasionally prints more digits for the same value. string.format omits the sign of 0 with %+.0d.
//   - The text of a status, an error or a big number is truncated to 64 KiB.
package script
