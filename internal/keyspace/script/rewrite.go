package script

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/yuin/gopher-lua/ast"
)

// astRewriter replaces the operations that allocate or write to tables with calls of intrinsics. It also avoids the
// forms that gopher-lua compiles differently from Lua 5.1. The names that it introduces are not valid identifiers, so
// they cannot collide with a script's.
type astRewriter struct {
	locals    []string         // in scope, including those of enclosing functions
	enclosing []*functionScope // the innermost last; the chunk itself has no upvalues
	constants map[string]bool
	depth     int
	functions int
}

// maxOperands bounds the registers that a call of an intrinsic occupies. A function has 200.
const maxOperands = 16

func (r *astRewriter) enterNesting(line int) {
	r.depth++
	if r.depth > maxSyntaxDepth {
		abortCompile(line, "chunk has too many syntax levels")
	}
	if len(r.locals) > maxLocals {
		abortCompile(line, fmt.Sprintf("more than %d local variables are in scope", maxLocals))
	}
}

func (r *astRewriter) leaveNesting() { r.depth-- }

// rewriteBlock rewrites statements in a new scope, which starts with the given locals.
func (r *astRewriter) rewriteBlock(stmts []ast.Stmt, locals ...string) []ast.Stmt {
	defer r.closeScope(len(r.locals))
	r.locals = append(r.locals, locals...)
	return r.rewriteStmts(stmts)
}

func (r *astRewriter) closeScope(outer int) { r.locals = r.locals[:outer] }

func (r *astRewriter) rewriteStmts(stmts []ast.Stmt) []ast.Stmt {
	var out []ast.Stmt
	for _, stmt := range stmts {
		// Detect "local function f", where f is in scope inside its own body. The parser sets LastLine for that form, but not
		// for "local f =".
		if s, ok := stmt.(*ast.LocalAssignStmt); ok && s.LastLine() != 0 {
			out = append(out, r.rewriteStmt(localDeclaration(s.Names)))
			stmt = withLine(s.Line(), &ast.AssignStmt{Lhs: identExprs(s.Names...), Rhs: s.Exprs})
		}
		out = append(out, r.rewriteStmt(stmt))
	}
	return out
}

func (r *astRewriter) rewriteStmt(stmt ast.Stmt) ast.Stmt {
	r.enterNesting(stmt.Line())
	defer r.leaveNesting()
	switch s := stmt.(type) {
	case *ast.AssignStmt:
		return r.rewriteAssignment(s.Line(), s.Lhs, s.Rhs)
	case *ast.FuncDefStmt:
		target := s.Name.Func
		if target == nil {
			target = &ast.AttrGetExpr{Object: s.Name.Receiver, Key: stringLiteral(s.Name.Method)}
			s.Func.ParList.Names = slices.Insert(s.Func.ParList.Names, 0, "self")
		}
		return r.rewriteAssignment(s.Line(), []ast.Expr{target}, []ast.Expr{s.Func})
	case *ast.LocalAssignStmt:
		s.Exprs = r.rewriteExprs(s.Exprs...)
		r.locals = append(r.locals, s.Names...)
	case *ast.FuncCallStmt:
		s.Expr = r.rewriteExpr(s.Expr)
	case *ast.DoBlockStmt:
		s.Stmts = r.rewriteBlock(s.Stmts)
	case *ast.IfStmt:
		s.Condition = r.rewriteExpr(s.Condition)
		s.Then = r.rewriteBlock(s.Then)
		s.Else = r.rewriteBlock(s.Else)
	case *ast.ReturnStmt:
		s.Exprs = r.rewriteExprs(s.Exprs...)
	case *ast.WhileStmt, *ast.RepeatStmt, *ast.NumberForStmt, *ast.GenericForStmt:
		before := r.functions
		stmt = r.rewriteLoop(stmt)
		if r.functions > before {
			r.countFunction(s.Line())
			return closeUpvaluesAfter(stmt)
		}
	case *ast.BreakStmt:
	default:
		abortCompile(stmt.Line(), "Lua 5.1 has no goto and no labels")
	}
	return stmt
}

// rewriteAssignment evaluates all operands into temporaries and then assigns from right to left. gopher-lua would
// overwrite locals while it still evaluates the right side, which breaks "a, b = b, a".
func (r *astRewriter) rewriteAssignment(line int, targets, values []ast.Expr) ast.Stmt {
	var loads, stores []ast.Stmt
	var names []string
	for i, target := range targets {
		object, key, value := fmt.Sprint(i, "object"), fmt.Sprint(i, "key"), fmt.Sprint(i, "value")
		names = append(names, value)
		if field, ok := target.(*ast.AttrGetExpr); ok {
			loads = append(loads, localDeclaration([]string{object, key}, r.rewriteExprs(field.Object, field.Key)...))
			stores = append(stores, &ast.FuncCallStmt{Expr: intrinsicCall(line, opSet, identExprs(object, key, value)...)})
		} else if r.resolve(line, target.(*ast.IdentExpr).Value) {
			stores = append(stores, &ast.AssignStmt{Lhs: []ast.Expr{target}, Rhs: identExprs(value)})
		} else {
			stores = append(stores, &ast.FuncCallStmt{Expr: intrinsicCall(line, opSetGlobal)})
		}
	}
	loads = append(loads, localDeclaration(names, r.rewriteExprs(values...)...))
	slices.Reverse(stores)
	return doBlock(append(loads, stores...)...)
}

func (r *astRewriter) rewriteLoop(stmt ast.Stmt) ast.Stmt {
	// gopher-lua computes a wrong target for a backward jump to another jump, so no loop body starts with one.
	padding := []ast.Stmt{doBlock(localDeclaration([]string{"(padding)"}))}
	switch s := stmt.(type) {
	case *ast.WhileStmt:
		exit := &ast.IfStmt{Condition: &ast.UnaryNotOpExpr{Expr: r.rewriteExpr(s.Condition)}}
		exit.Then = []ast.Stmt{&ast.BreakStmt{}}
		s.Condition, s.Stmts = &ast.TrueExpr{}, slices.Concat(padding, []ast.Stmt{exit}, r.rewriteBlock(s.Stmts))
	case *ast.RepeatStmt:
		defer r.closeScope(len(r.locals))
		s.Stmts = slices.Concat(padding, r.rewriteStmts(s.Stmts))
		s.Condition = r.rewriteExpr(s.Condition)
	case *ast.NumberForStmt:
		s.Init = r.rewriteLoopBound(s.Init, "initial value")
		s.Limit = r.rewriteLoopBound(s.Limit, "limit")
		s.Step = r.rewriteLoopBound(s.Step, "step")
		s.Stmts = r.rewriteBlock(s.Stmts, s.Name)
	case *ast.GenericForStmt: // gopher-lua does not pad the expressions to three
		names := []string{"(iterator)", "(state)", "(control)"}
		start := localDeclaration(names, r.rewriteExprs(s.Exprs...)...)
		s.Exprs, s.Stmts = identExprs(names...), slices.Concat(padding, r.rewriteBlock(s.Stmts, s.Names...))
		return doBlock(start, s)
	}
	return stmt
}

// rewriteLoopBound converts an operand of a numeric for loop, which may be a string such as ARGV[1].
func (r *astRewriter) rewriteLoopBound(e ast.Expr, role string) ast.Expr {
	if e == nil {
		return nil
	}
	return intrinsicCall(e.Line(), opLoopBound, r.rewriteExpr(e), stringLiteral(role))
}

// closeUpvaluesAfter wraps a loop in a block with a captured local. The end of that block closes the upvalues that
// gopher-lua leaves open after a break from a nested block.
func closeUpvaluesAfter(loop ast.Stmt) ast.Stmt {
	names := []string{"(captured)"}
	capture := &ast.FunctionExpr{
		ParList: &ast.ParList{}, Stmts: []ast.Stmt{localDeclaration(names, identExprs(names...)...)},
	}
	return doBlock(localDeclaration(names, capture), loop)
}

func (r *astRewriter) rewriteExprs(list ...ast.Expr) []ast.Expr {
	for i, e := range list {
		list[i] = r.rewriteExpr(e)
	}
	return list
}

func (r *astRewriter) rewriteExpr(expr ast.Expr) ast.Expr {
	if expr == nil {
		return nil
	}
	r.enterNesting(expr.Line())
	defer r.leaveNesting()
	switch e := expr.(type) {
	case *ast.NumberExpr: // gopher-lua reads numbers by the rules of Go
		n, ok := parseNumber(e.Value)
		if !ok {
			abortCompile(e.Line(), fmt.Sprintf("malformed number near '%.80s'", e.Value))
		}
		// The compiler may parse a literal many times, and only the hexadecimal form is quick for every value.
		e.Value = strconv.FormatFloat(n, 'x', -1, 64)
		r.countConstant(e.Line(), e.Value)
	case *ast.StringExpr:
		r.countConstant(e.Line(), e.Value)
	case *ast.IdentExpr:
		r.resolve(e.Line(), e.Value)
	case *ast.AttrGetExpr:
		e.Object, e.Key = r.rewriteExpr(e.Object), r.rewriteExpr(e.Key)
	case *ast.FuncCallExpr:
		e.Func = r.rewriteExpr(e.Func)
		if e.Receiver != nil {
			e.Receiver = r.rewriteExpr(e.Receiver)
			r.countConstant(e.Line(), e.Method)
		}
		e.Args = r.rewriteExprs(e.Args...)
	case *ast.LogicalOpExpr:
		e.Lhs, e.Rhs = r.rewriteExpr(e.Lhs), r.rewriteExpr(e.Rhs)
	case *ast.RelationalOpExpr:
		e.Lhs, e.Rhs = r.rewriteExpr(e.Lhs), r.rewriteExpr(e.Rhs)
	case *ast.ArithmeticOpExpr:
		e.Lhs, e.Rhs = r.rewriteExpr(e.Lhs), r.rewriteExpr(e.Rhs)
		if e.Operator == "%" {
			return intrinsicCall(e.Line(), opModulo, e.Lhs, e.Rhs)
		}
	case *ast.UnaryMinusOpExpr:
		e.Expr = r.rewriteExpr(e.Expr)
	case *ast.UnaryNotOpExpr:
		e.Expr = r.rewriteExpr(e.Expr)
	case *ast.UnaryLenOpExpr:
		e.Expr = r.rewriteExpr(e.Expr)
	case *ast.StringConcatOpExpr:
		return r.rewriteConcat(e)
	case *ast.TableExpr:
		return r.rewriteTable(e)
	case *ast.FunctionExpr:
		return r.rewriteFunction(e)
	}
	return expr
}

func (r *astRewriter) rewriteFunction(e *ast.FunctionExpr) ast.Expr {
	r.countFunction(e.Line())
	r.enclosing = append(r.enclosing, &functionScope{line: e.Line(), firstLocal: len(r.locals)})
	e.Stmts = r.rewriteBlock(e.Stmts, e.ParList.Names...)
	r.enclosing = r.enclosing[:len(r.enclosing)-1]
	return intrinsicCall(e.Line(), opClosure, e)
}

func (r *astRewriter) rewriteConcat(e *ast.StringConcatOpExpr) ast.Expr {
	var operands []ast.Expr
	var last ast.Expr
	for link, ok := e, true; ok; link, ok = last.(*ast.StringConcatOpExpr) {
		operands, last = append(operands, link.Lhs), link.Rhs
	}
	return intrinsicCall(e.Line(), opConcat, r.rewriteExprs(append(operands, parenthesize(last))...)...)
}

// rewriteTable turns {a, k = b} into opTable("ip", a, "k", b). A long constructor becomes a chain of calls.
func (r *astRewriter) rewriteTable(e *ast.TableExpr) ast.Expr {
	shape := stringLiteral("")
	chain := intrinsicCall(e.Line(), opTable, shape)
	for i, field := range e.Fields {
		if len(chain.Args) > maxOperands {
			shape.Value += string(shapeMore)
			shape = stringLiteral("")
			chain = withLine(e.Line(), &ast.FuncCallExpr{Func: chain, Args: []ast.Expr{shape}, AdjustRet: true})
		}
		if field.Key != nil || i < len(e.Fields)-1 {
			field.Value = parenthesize(field.Value)
		}
		if field.Key == nil {
			shape.Value += string(shapeItem)
		} else {
			shape.Value += string(shapePair)
			chain.Args = append(chain.Args, r.rewriteExpr(field.Key))
		}
		chain.Args = append(chain.Args, r.rewriteExpr(field.Value))
	}
	return chain
}

// parenthesize puts an expression in parentheses.
func parenthesize(expr ast.Expr) ast.Expr {
	switch e := expr.(type) {
	case *ast.FuncCallExpr:
		e.AdjustRet = true
	case *ast.Comma3Expr:
		e.AdjustRet = true
	}
	return expr
}

func intrinsicCall(line int, name string, args ...ast.Expr) *ast.FuncCallExpr {
	return withLine(line, &ast.FuncCallExpr{Func: &ast.IdentExpr{Value: name}, Args: args, AdjustRet: true})
}

func identExprs(names ...string) []ast.Expr {
	list := make([]ast.Expr, len(names))
	for i, name := range names {
		list[i] = &ast.IdentExpr{Value: name}
	}
	return list
}

func localDeclaration(names []string, values ...ast.Expr) ast.Stmt {
	return &ast.LocalAssignStmt{Names: names, Exprs: values}
}

func stringLiteral(s string) *ast.StringExpr { return &ast.StringExpr{Value: s} }

func doBlock(stmts ...ast.Stmt) ast.Stmt { return &ast.DoBlockStmt{Stmts: stmts} }

func withLine[N ast.PositionHolder](line int, node N) N {
	node.SetLine(line)
	return node
}
