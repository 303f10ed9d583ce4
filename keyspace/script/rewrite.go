package script

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// rewriter replaces the operations that allocate or write to tables with calls of intrinsics. It also avoids the forms
// that gopher-lua compiles differently from Lua 5.1. The names that it introduces are not valid identifiers, so they
// cannot collide with a script's.
type rewriter struct {
	locals    []string // in scope, including those of enclosing functions
	depth     int
	functions int
}

// maxOperands bounds the registers that a call of an intrinsic occupies. A function has 200.
const maxOperands = 16

func (w *rewriter) enter(line int) {
	if w.depth++; w.depth > maxSyntaxDepth {
		reject(line, "chunk has too many syntax levels")
	}
}

func (w *rewriter) leave() { w.depth-- }

// block rewrites statements in a new scope, which starts with the given locals.
func (w *rewriter) block(stmts []ast.Stmt, locals ...string) []ast.Stmt {
	defer w.closeScope(len(w.locals))
	w.locals = append(w.locals, locals...)
	return w.statements(stmts)
}

func (w *rewriter) closeScope(outer int) { w.locals = w.locals[:outer] }

func (w *rewriter) statements(stmts []ast.Stmt) []ast.Stmt {
	var out []ast.Stmt
	for _, stmt := range stmts {
		// The parser sets the last line of "local function f", where f is in scope at once, but not of "local f =".
		if s, ok := stmt.(*ast.LocalAssignStmt); ok && s.LastLine() != 0 {
			out = append(out, w.statement(declare(s.Names)))
			stmt = at(s.Line(), &ast.AssignStmt{Lhs: identifiers(s.Names...), Rhs: s.Exprs})
		}
		out = append(out, w.statement(stmt))
	}
	return out
}

func (w *rewriter) statement(stmt ast.Stmt) ast.Stmt {
	w.enter(stmt.Line())
	defer w.leave()
	switch s := stmt.(type) {
	case *ast.AssignStmt:
		return w.assignment(s.Line(), s.Lhs, s.Rhs)
	case *ast.FuncDefStmt:
		target := s.Name.Func
		if target == nil {
			target = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: literal(s.Name.Method)}
			s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
		}
		return w.assignment(s.Line(), []ast.Expr{target}, []ast.Expr{s.Func})
	case *ast.LocalAssignStmt:
		s.Exprs = w.expressions(s.Exprs...)
		w.locals = append(w.locals, s.Names...)
	case *ast.FuncCallStmt:
		s.Expr = w.expression(s.Expr)
	case *ast.DoBlockStmt:
		s.Stmts = w.block(s.Stmts)
	case *ast.IfStmt:
		s.Condition, s.Then, s.Else = w.expression(s.Condition), w.block(s.Then), w.block(s.Else)
	case *ast.ReturnStmt:
		s.Exprs = w.expressions(s.Exprs...)
	case *ast.WhileStmt, *ast.RepeatStmt, *ast.NumberForStmt, *ast.GenericForStmt:
		before := w.functions
		if stmt = w.loop(stmt); w.functions > before {
			return closeUpvaluesAfter(stmt)
		}
	case *ast.BreakStmt:
	default:
		reject(stmt.Line(), "Lua 5.1 has no goto and no labels")
	}
	return stmt
}

// assignment evaluates all operands into temporaries and then assigns from right to left. gopher-lua would overwrite
// locals while it still evaluates the right side, which breaks "a, b = b, a".
func (w *rewriter) assignment(line int, targets, values []ast.Expr) ast.Stmt {
	var loads, stores []ast.Stmt
	var names []string
	for i, target := range targets {
		object, key, value := fmt.Sprint(i, "object"), fmt.Sprint(i, "key"), fmt.Sprint(i, "value")
		names = append(names, value)
		if field, ok := target.(*ast.AttrGetExpr); ok {
			loads = append(loads, declare([]string{object, key}, w.expressions(field.Object, field.Key)...))
			stores = append(stores, &ast.FuncCallStmt{Expr: intrinsic(line, opSet, identifiers(object, key, value)...)})
		} else if slices.Contains(w.locals, target.(*ast.IdentExpr).Value) {
			stores = append(stores, &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: identifiers(value)})
		} else {
			stores = append(stores, &ast.FuncCallStmt{Expr: intrinsic(line, opSetGlobal)})
		}
	}
	loads = append(loads, declare(names, w.expressions(values...)...))
	slices.Reverse(stores)
	return scope(append(loads, stores...)...)
}

func (w *rewriter) loop(stmt ast.Stmt) ast.Stmt {
	// gopher-lua computes a wrong target for a backward jump to another jump, so no loop body starts with one.
	padding := []ast.Stmt{scope(declare([]string{"(padding)"}))}
	switch s := stmt.(type) {
	case *ast.WhileStmt:
		exit := &ast.IfStmt{Condition: &ast.UnaryNotOpExpr{Expr: w.expression(s.Condition)}}
		exit.Then = []ast.Stmt{&ast.BreakStmt{}}
		s.Condition, s.Stmts = &ast.TrueExpr{}, slices.Concat(padding, []ast.Stmt{exit}, w.block(s.Stmts))
	case *ast.RepeatStmt:
		defer w.closeScope(len(w.locals))
		s.Stmts = slices.Concat(padding, w.statements(s.Stmts))
		s.Condition = w.expression(s.Condition)
	case *ast.NumberForStmt:
		s.Init, s.Limit, s.Step = w.bound(s.Init, "initial value"), w.bound(s.Limit, "limit"), w.bound(s.Step, "step")
		s.Stmts = w.block(s.Stmts, s.Name)
	case *ast.GenericForStmt: // gopher-lua does not pad the expressions to three
		names := []string{"(iterator)", "(state)", "(control)"}
		start := declare(names, w.expressions(s.Exprs...)...)
		s.Exprs, s.Stmts = identifiers(names...), slices.Concat(padding, w.block(s.Stmts, s.Names...))
		return scope(start, s)
	}
	return stmt
}

// bound converts an operand of a numeric for loop, which may be a string such as ARGV[1].
func (w *rewriter) bound(e ast.Expr, role string) ast.Expr {
	if e == nil {
		return nil
	}
	return intrinsic(e.Line(), opLoopBound, w.expression(e), literal(role))
}

// closeUpvaluesAfter wraps a loop in a block with a captured local. The end of that block closes the upvalues that
// gopher-lua leaves open after a break from a nested block.
func closeUpvaluesAfter(loop ast.Stmt) ast.Stmt {
	names := []string{"(captured)"}
	capture := &ast.FunctionExpr{ParList: &ast.ParList{}, Stmts: []ast.Stmt{declare(names, identifiers(names...)...)}}
	return scope(declare(names, capture), loop)
}

func (w *rewriter) expressions(list ...ast.Expr) []ast.Expr {
	for i, e := range list {
		list[i] = w.expression(e)
	}
	return list
}

func (w *rewriter) expression(expr ast.Expr) ast.Expr {
	if expr == nil {
		return nil
	}
	w.enter(expr.Line())
	defer w.leave()
	switch e := expr.(type) {
	case *ast.NumberExpr: // gopher-lua reads numbers by the rules of Go
		n, ok := parseNumber(e.Value)
		if !ok {
			reject(e.Line(), fmt.Sprintf("malformed number near '%.80s'", e.Value))
		}
		e.Value = strconv.FormatFloat(n, 'g', -1, 64)
	case *ast.AttrGetExpr:
		e.Object, e.Key = w.expression(e.Object), w.expression(e.Key)
	case *ast.FuncCallExpr:
		e.Func, e.Receiver, e.Args = w.expression(e.Func), w.expression(e.Receiver), w.expressions(e.Args...)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = w.expression(e.Lhs), w.expression(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = w.expression(e.Lhs), w.expression(e.Rhs)
	case *ast.ArithmeticOpExpr:
		if e.Lhs, e.Rhs = w.expression(e.Lhs), w.expression(e.Rhs); e.Operator == "%" {
			return intrinsic(e.Line(), opModulo, e.Lhs, e.Rhs)
		}
	case *ast.UnaryMinusOpExpr:
		e.Expr = w.expression(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = w.expression(e.Expr)
	case *ast.UnaryLenOpExpr:
		e.Expr = w.expression(e.Expr)
	case *ast.StringConcatOpExpr:
		return w.concatenation(e)
	case *ast.TableExpr:
		return w.constructor(e)
	case *ast.FunctionExpr:
		if w.functions++; w.functions > maxFunctions {
			reject(e.Line(), fmt.Sprintf("script has more than %d functions", maxFunctions))
		}
		e.Stmts = w.block(e.Stmts, e.ParList.Names...)
		return intrinsic(e.Line(), opClosure, e)
	}
	return expr
}

func (w *rewriter) concatenation(e *ast.StringConcatOpExpr) ast.Expr {
	var operands []ast.Expr
	var last ast.Expr
	for link, ok := e, true; ok; link, ok = last.(*ast.StringConcatOpExpr) {
		operands, last = append(operands, link.Lhs), link.Rhs
	}
	return intrinsic(e.Line(), opConcat, w.expressions(append(operands, oneValue(last))...)...)
}

// constructor turns {a, k = b} into opTable("ip", a, "k", b). A long constructor becomes a chain of calls.
func (w *rewriter) constructor(e *ast.TableExpr) ast.Expr {
	shape := literal("")
	chain := intrinsic(e.Line(), opTable, shape)
	for i, field := range e.Fields {
		if len(chain.Args) > maxOperands {
			shape.Value += string(shapeMore)
			shape = literal("")
			chain = at(e.Line(), &ast.FuncCallExpr{Func: chain, Args: []ast.Expr{shape}, AdjustRet: true})
		}
		if field.Key != nil || i < len(e.Fields)-1 {
			field.Value = oneValue(field.Value)
		}
		if field.Key == nil {
			shape.Value += string(shapeItem)
		} else {
			shape.Value += string(shapePair)
			chain.Args = append(chain.Args, w.expression(field.Key))
		}
		chain.Args = append(chain.Args, w.expression(field.Value))
	}
	return chain
}

// oneValue puts an expression in parentheses.
func oneValue(expr ast.Expr) ast.Expr {
	switch e := expr.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = true
	case *ast.Comma3Expr:
		e.AdjustRet = true
	}
	return expr
}

func intrinsic(line int, name string, args ...ast.Expr) *ast.FuncCallExpr {
	return at(line, &ast.FuncCallExpr{Func: &ast.IdentExpr{Value: name}, Args: args, AdjustRet: true})
}

func identifiers(names ...string) []ast.Expr {
	list := make([]ast.Expr, len(names))
	for i, name := range names {
		list[i] = &ast.IdentExpr{Value: name}
	}
	return list
}

func declare(names []string, values ...ast.Expr) ast.Stmt {
	return &ast.LocalAssignStmt{Names: names, Exprs: values}
}

func literal(s string) *ast.StringExpr { return &ast.StringExpr{Value: s} }

func scope(stmts ...ast.Stmt) ast.Stmt { return &ast.DoBlockStmt{Stmts: stmts} }

func at[N ast.PositionHolder](line int, node N) N {
	node.SetLine(line)
	return node
}
