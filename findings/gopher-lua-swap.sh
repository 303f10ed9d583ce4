#!/usr/bin/env bash
# gopher-lua 1.1.2: swapping two locals loses one, and a caught error detaches closures from their variables.
#
# The compiler writes each local of a multiple assignment before it evaluates the next value.
# An error closes the upvalues of all active functions, including those that continue after pcall.
#
# Observed:
#   a, b = b, a with 1 and 2:                            2 2 (Lua 5.1: 2 1)
#   a closure increments a local after a caught error:   0   (Lua 5.1: 1)
set -euo pipefail
workdir=$(mktemp -d)
trap 'rm -rf "$workdir"' EXIT
cd "$workdir"

cat > main.lua <<'LUA'
local a, b = 1, 2
a, b = b, a

local n = 0
local function increment() n = n + 1 end
pcall(error, "caught")
increment()

print(a, b, n)
assert(a == 2 and b == 2 and n == 0, "CHANGED: this is not what was seen")
LUA
go run github.com/yuin/gopher-lua/cmd/glua@v1.1.2 main.lua
