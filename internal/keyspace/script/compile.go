package script

import (
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	lua "github.com/yuin/gopher-lua"
	"github.com/yuin/gopher-lua/parse"

	"github.com/hydrastore/hydrastore/internal/keyspace"
)

const chunkName = "user_script"

// Limits of a script's source.
const (
	maxSourceBytes  = 1 << 20
	maxTokens       = 20_000    // bounds the parser's stack
	maxConstants    = 2000      // distinct ones; with maxTokens, it bounds the compiler's searches
	maxLocals       = 1000      // in scope, for the same reason; Lua 5.1 allows 200 in one function
	maxFunctions    = 1000      // the compiler allocates large buffers for each
	maxSyntaxDepth  = 200       // LUAI_MAXCCALLS of Lua 5.1
	maxUpvalues     = 60        // LUAI_MAXUPVALUES of Lua 5.1
	maxInstructions = 1<<17 - 1 // per function: the range of a jump
)

// Script is a compiled script. It is immutable and safe for concurrent use.
type Script struct {
	proto    *lua.FunctionProto
	sha      string
	readOnly bool
	size     int
}

// SHA1 returns the name of a script for EVALSHA: 40 lowercase hexadecimal digits.
func SHA1(source string) string {
	sum := sha1.Sum(unsafeStringBytes(source))
	return hex.EncodeToString(sum[:])
}

// Compile compiles Lua source, which may start with a line such as "#!lua flags=no-writes". The error is a
// [keyspace.Error].
func Compile(source string) (*Script, error) {
	s := &Script{sha: SHA1(source), size: len(source)}
	body, err := s.parseShebang(source)
	if err != nil {
		return nil, keyspace.Error(singleLine(err.Error()))
	}
	if err := s.compile(body); err != nil {
		return nil, keyspace.Error("ERR Error compiling script (new function): " + singleLine(syntaxErrorMessage(err, body)))
	}
	return s, nil
}

// ReadOnly reports whether the shebang has the flag no-writes.
func (s *Script) ReadOnly() bool { return s.readOnly }

// Size estimates the heap bytes that s retains.
func (s *Script) Size() int { return s.size }

// parseShebang returns the source after the shebang. The newline stays, so that line numbers do not change.
func (s *Script) parseShebang(source string) (string, error) {
	if !strings.HasPrefix(source, "#!") {
		return source, nil
	}
	end := strings.IndexByte(source, '\n')
	if end < 0 || end > maxSourceBytes {
		return "", keyspace.Error("ERR Invalid script shebang")
	}
	words := strings.Fields(source[:end])
	if words[0] != "#!lua" {
		return "", keyspace.Error("ERR Unexpected engine in script shebang: " + words[0])
	}
	for _, option := range words[1:] {
		flags, ok := strings.CutPrefix(option, "flags=")
		if !ok {
			return "", keyspace.Error("ERR Unknown lua shebang option: " + option)
		}
		for flag := range strings.SplitSeq(flags, ",") {
			switch flag {
			case "no-writes":
				s.readOnly = true
			case "", "allow-oom", "allow-stale", "no-cluster", "allow-cross-slot-keys":
			default:
				return "", keyspace.Error("ERR Unexpected flag in script shebang: " + flag)
			}
		}
	}
	return source[end:], nil
}

func (s *Script) compile(body string) (err error) {
	defer func() { // the rewriter and parts of the compiler reject a script by panicking
		switch cause := recover().(type) {
		case nil:
		case error:
			err = cause
		default:
			err = fmt.Errorf("%v", cause)
		}
	}()
	if err := checkSourceSizeLimits(body); err != nil {
		return err
	}
	chunk, err := parse.Parse(strings.NewReader(body), chunkName)
	if err != nil {
		return err
	}
	rewriter := astRewriter{constants: map[string]bool{}}
	if s.proto, err = lua.Compile(rewriter.rewriteBlock(chunk), chunkName); err != nil {
		return err
	}
	s.validateAndCompactPrototype(s.proto)
	return nil
}

func checkSourceSizeLimits(body string) error {
	if len(body) > maxSourceBytes {
		return fmt.Errorf("script is longer than %d bytes", maxSourceBytes)
	}
	scanner, lexer := parse.NewScanner(strings.NewReader(body), chunkName), &parse.Lexer{}
	for range maxTokens + 1 {
		if token, err := scanner.Scan(lexer); err != nil || token.Type == parse.EOF {
			return err
		}
	}
	return fmt.Errorf("script has more than %d tokens", maxTokens)
}

// validateAndCompactPrototype validates a function and those in it, releases the compiler's spare capacity, and adds up
// their size.
func (s *Script) validateAndCompactPrototype(p *lua.FunctionProto) {
	if len(p.Code) > maxInstructions {
		abortCompile(p.LineDefined, "function is too long")
	}
	p.IsVarArg &^= lua.VarArgNeedsArg // disable Lua's implicit arg table, whose allocation would bypass the memory limit
	p.Code, p.DbgSourcePositions = slices.Clone(p.Code), slices.Clone(p.DbgSourcePositions)
	p.DbgCalls, p.DbgLocals = slices.Clone(p.DbgCalls), nil
	s.size += 2048 + 16*len(p.Code) + 64*len(p.Constants) + 32*len(p.DbgCalls)
	for _, inner := range p.FunctionPrototypes {
		s.validateAndCompactPrototype(inner)
	}
}

// abortCompile ends the compilation with an error.
func abortCompile(line int, message string) { panic(&lua.CompileError{Line: line, Message: message}) }

func syntaxErrorMessage(err error, body string) string {
	if e, ok := errors.AsType[*lua.CompileError](err); ok {
		return formatPosition(e.Line) + e.Message
	}
	e, ok := errors.AsType[*parse.Error](err)
	if !ok {
		return err.Error()
	}
	if e.Pos.Line == parse.EOF {
		e.Pos.Line, e.Token = 1+strings.Count(body, "\n"), "<eof>"
	}
	return fmt.Sprintf("%s%s near '%.80s'", formatPosition(e.Pos.Line), e.Message, e.Token)
}

func formatPosition(line int) string { return fmt.Sprintf("%s:%d: ", chunkName, line) }
