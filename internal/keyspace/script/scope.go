package script

import (
	"fmt"
	"slices"
)

// The compiler searches a function's upvalues and constants linearly, and cannot be interrupted. The rewriter therefore
// counts both before the compiler runs.

// functionScope describes a function whose body is being rewritten.
type functionScope struct {
	line       int
	firstLocal int   // in astRewriter.locals
	upvalues   []int // positions in astRewriter.locals
}

// resolve records a use of a variable, and reports whether it is a local of this function or an enclosing one.
func (r *astRewriter) resolve(line int, name string) (isLocal bool) {
	for position, local := range slices.Backward(r.locals) {
		if local == name {
			r.capture(position)
			return true
		}
	}
	r.countConstant(line, name)
	return false
}

// capture makes a local an upvalue of each function between its declaration and its use.
func (r *astRewriter) capture(position int) {
	for _, f := range slices.Backward(r.enclosing) {
		if f.firstLocal <= position || slices.Contains(f.upvalues, position) {
			return
		}
		if len(f.upvalues) == maxUpvalues {
			abortCompile(f.line, fmt.Sprintf("function has more than %d upvalues", maxUpvalues))
		}
		f.upvalues = append(f.upvalues, position)
	}
}

// countConstant records a literal, or the name of a global, field or method.
func (r *astRewriter) countConstant(line int, text string) {
	r.constants[text] = true
	if len(r.constants) > maxConstants {
		abortCompile(line, fmt.Sprintf("script has more than %d constants; pass data in ARGV", maxConstants))
	}
}

// countFunction records a function of the script, or one that the rewriter adds.
func (r *astRewriter) countFunction(line int) {
	r.functions++
	if r.functions > maxFunctions {
		abortCompile(line, fmt.Sprintf("script has more than %d functions", maxFunctions))
	}
}
