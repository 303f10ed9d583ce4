package keyspace

import (
	"cmp"
	"iter"
	"math"
	"slices"
)

// setAlgebraCommands compute unions, intersections and differences of sets and sorted sets.
func setAlgebraCommands() []Command {
	counted, stored := KeySpec{NumKeys: 1}, KeySpec{First: 1, Last: 1, Step: 1, NumKeys: 2}
	return []Command{
		{Name: "sdiff", Arity: -2, Keys: allKeys, Run: bindFirstArgument(combineSets, difference)},
		{Name: "sdiffstore", Arity: -3, Flags: Write, Keys: allKeys, Run: bindFirstArgument(storeSets, difference)},
		{Name: "sinter", Arity: -2, Keys: allKeys, Run: bindFirstArgument(combineSets, intersection)},
		{Name: "sintercard", Arity: -3, Keys: counted, Run: sintercard},
		{Name: "sinterstore", Arity: -3, Flags: Write, Keys: allKeys, Run: bindFirstArgument(storeSets, intersection)},
		{Name: "sunion", Arity: -2, Keys: allKeys, Run: bindFirstArgument(combineSets, union)},
		{Name: "sunionstore", Arity: -3, Flags: Write, Keys: allKeys, Run: bindFirstArgument(storeSets, union)},
		{Name: "zdiff", Arity: -3, Keys: counted, Run: bindFirstArgument(combineSortedSets, difference)},
		{Name: "zdiffstore", Arity: -4, Flags: Write, Keys: stored, Run: bindFirstArgument(storeSortedSets, difference)},
		{Name: "zinter", Arity: -3, Keys: counted, Run: bindFirstArgument(combineSortedSets, intersection)},
		{Name: "zintercard", Arity: -3, Keys: counted, Run: zintercard},
		{Name: "zinterstore", Arity: -4, Flags: Write, Keys: stored, Run: bindFirstArgument(storeSortedSets, intersection)},
		{Name: "zunion", Arity: -3, Keys: counted, Run: bindFirstArgument(combineSortedSets, union)},
		{Name: "zunionstore", Arity: -4, Flags: Write, Keys: stored, Run: bindFirstArgument(storeSortedSets, union)},
	}
}

// setOperator is spelled as in the names of commands and events.
type setOperator string

const (
	union        setOperator = "union"
	intersection setOperator = "inter"
	difference   setOperator = "diff"
)

// scoredSet is a sorted set, or a set whose members all have the score 1.
type scoredSet interface {
	collection
	score(name string) (float64, bool)
	findCost(name string) Work // of score
	scoredMembers() iter.Seq[scoredMember]
}

func (z sortedSet) score(name string) (float64, bool)     { return z.scores.get(name) }
func (z sortedSet) scoredMembers() iter.Seq[scoredMember] { return z.ranks.allFrom(0) }

func (s set) score(name string) (float64, bool) { return 1, s.has(name) }
func (s set) scoredMembers() iter.Seq[scoredMember] {
	return func(yield func(scoredMember) bool) {
		s.Elements()(func(name string) bool { return yield(scoredMember{name, 1}) })
	}
}

func (z sortedSet) findCost(name string) Work { return z.scores.findCost(name) }
func (s set) findCost(name string) Work       { return s.members.findCost(name) }

type setOperand struct {
	scoredSet
	weight float64
}

func loadOperands[V scoredSet](tx Tx, keys []string) ([]setOperand, error) {
	operands := make([]setOperand, len(keys))
	for i, key := range keys {
		s, err := loadKey[V](tx, key)
		if err != nil {
			return nil, err
		}
		operands[i] = setOperand{set{}, 1}
		if s.exists {
			operands[i].scoredSet = s.value
		}
	}
	return operands, nil
}

// setOperation is a parsed union, intersection or difference command, such as SINTERSTORE or ZUNION.
type setOperation struct {
	op         setOperator
	suffix     string // of the command's name: "", "store" or "card"
	operands   []setOperand
	aggregate  string // sum (also ""), min, max or count
	limit      int64  // max members of the result; 0 = all
	withScores bool
}

func (c *setOperation) commandName() string { return string(c.op) + c.suffix }

func (c *setOperation) parseOptions(m Meter, args []string) (err error) {
	weighted := c.op != difference && c.suffix != "card"
	for i := 0; i < len(args) && err == nil; i++ {
		switch option, remaining := normalizeKeyword(args[i]), len(args)-i-1; {
		case option == "weights" && weighted && remaining >= len(c.operands):
			for j := range c.operands {
				i++
				if err := m.Charge(floatCost(args[i])); err != nil {
					return err
				}
				if c.operands[j].weight, err = parseFloat(args[i]); err != nil {
					return Error("ERR weight value is not a float")
				}
			}
		case option == "aggregate" && weighted && remaining > 0:
			i++
			if c.aggregate = normalizeKeyword(args[i]); !slices.Contains([]string{"sum", "min", "max", "count"}, c.aggregate) {
				return ErrSyntax
			}
		case option == "withscores" && c.suffix == "":
			c.withScores = true
		case option == "limit" && c.suffix == "card" && remaining > 0:
			i++
			c.limit, err = parseIntAtLeast(args[i], 0, "ERR LIMIT can't be negative")
		default:
			return ErrSyntax
		}
	}
	return err
}

func (c *setOperation) weightedScore(o setOperand, score float64) float64 {
	if c.aggregate == "count" {
		return o.weight
	}
	return float64(o.weight * score) // the conversion prevents a fused multiply-add, which rounds differently
}

func (c *setOperation) aggregateScores(total, score float64) float64 {
	switch {
	case c.aggregate != "min" && c.aggregate != "max":
		return zeroIfNaN(total + score)
	case c.aggregate == "min" && score < total, c.aggregate == "max" && score > total:
		return score
	}
	return total
}

func zeroIfNaN(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return f
}

// sortOperands puts the smallest first. Redis adds scores in this order, which decides how sums are rounded.
func (c *setOperation) sortOperands() {
	slices.SortStableFunc(c.operands, func(a, b setOperand) int { return cmp.Compare(a.Len(), b.Len()) })
}

func (c *setOperation) evaluate(tx Tx) (result []scoredMember, err error) {
	if c.op == union {
		return c.computeUnion(tx)
	}
	for m := range c.operands[0].scoredMembers() {
		keep, err := c.belongsToResult(tx, &m)
		if err != nil {
			return nil, err
		}
		if !keep {
			continue
		}
		if result = append(result, m); int64(len(result)) == c.limit {
			break
		}
	}
	return result, nil
}

// belongsToResult reports whether a member of the first operand belongs to the intersection or difference, and sets its
// score.
func (c *setOperation) belongsToResult(tx Tx, m *scoredMember) (bool, error) {
	m.score = zeroIfNaN(c.weightedScore(c.operands[0], m.score))
	for _, o := range c.operands[1:] {
		if err := tx.Charge(visitCost + o.findCost(m.name)); err != nil {
			return false, err
		}
		score, found := o.score(m.name)
		if found != (c.op == intersection) {
			return false, nil
		}
		if found {
			m.score = c.aggregateScores(m.score, c.weightedScore(o, score))
		}
	}
	return true, chargeElements(tx, 1, readCost)
}

func (c *setOperation) computeUnion(tx Tx) (result []scoredMember, err error) {
	indexes := map[string]int{}
	for _, o := range c.operands {
		for m := range o.scoredMembers() {
			if err := chargeElements(tx, 1, readCost+mapCost+Work(len(m.name))); err != nil {
				return nil, err
			}
			m.score = zeroIfNaN(c.weightedScore(o, m.score))
			if i, found := indexes[m.name]; found {
				result[i].score = c.aggregateScores(result[i].score, m.score)
			} else {
				indexes[m.name] = len(result)
				result = append(result, m)
			}
		}
	}
	return result, nil
}

func (c *setOperation) evaluateUnsortedSets(tx Tx, keys []string) (_ []scoredMember, err error) {
	if c.operands, err = loadOperands[set](tx, keys); err != nil {
		return nil, err
	}
	if c.op == intersection {
		c.sortOperands()
	}
	return c.evaluate(tx)
}

func (op setOperator) computeSet(tx Tx, keys []string) (set, error) {
	members, err := (&setOperation{op: op}).evaluateUnsortedSets(tx, keys)
	if err != nil {
		return set{}, err
	}
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.name
	}
	if len(names) <= maxSmall {
		return set{}.addAll(tx, names)
	}
	if err := tx.Charge(newDictCost(len(names), totalNameBytes(members))); err != nil {
		return set{}, err
	}
	result, err := dict[struct{}]{}.appendUnique(newMembers(names))
	return set{result}, err
}

func combineSets(op setOperator, tx Tx, args []string) (Reply, error) {
	result, err := op.computeSet(tx, args)
	return arrayOf(slices.Collect(result.Elements()), Bulk).withKind(KindSet), err
}

func storeSets(op setOperator, tx Tx, args []string) (Reply, error) {
	result, err := op.computeSet(tx, args[1:])
	if err != nil {
		return Reply{}, err
	}
	return storeCollectionAtKey(tx, args[0], result, "s"+string(op)+"store"), nil
}

func sintercard(tx Tx, args []string) (Reply, error) {
	n, err := parseIntAtLeast(args[0], 1, errNumKeys)
	if err != nil {
		return Reply{}, err
	}
	if n >= int64(len(args)) {
		return Reply{}, Error("ERR Number of keys can't be greater than number of args")
	}
	c := setOperation{op: intersection, suffix: "card"}
	if err := c.parseOptions(tx, args[1+n:]); err != nil {
		return Reply{}, err
	}
	members, err := c.evaluateUnsortedSets(tx, args[1:1+n])
	return Int(len(members)), err
}

// evaluateSortedSets evaluates "numkeys key... [option...]".
func (c *setOperation) evaluateSortedSets(tx Tx, args []string) ([]scoredMember, error) {
	n, err := ParseInt(args[0])
	switch {
	case err != nil:
		return nil, err
	case n < 1:
		return nil, Error("ERR at least 1 input key is needed for 'z" + c.commandName() + "' command")
	case n >= int64(len(args)):
		return nil, ErrSyntax
	}
	if c.operands, err = loadOperands[scoredSet](tx, args[1:1+n]); err != nil {
		return nil, err
	}
	if err := c.parseOptions(tx, args[1+n:]); err != nil {
		return nil, err
	}
	if c.op != difference {
		c.sortOperands()
	}
	return c.evaluate(tx)
}

func combineSortedSets(op setOperator, tx Tx, args []string) (Reply, error) {
	c := setOperation{op: op}
	members, err := c.evaluateSortedSets(tx, args)
	if err != nil {
		return Reply{}, err
	}
	work := sortCost(len(members), totalNameBytes(members)) + Work(len(members))*memberCost(c.withScores)
	if err := tx.Charge(work); err != nil {
		return Reply{}, err
	}
	slices.SortFunc(members, scoredMember.compare)
	return membersReply(members, c.withScores), nil
}

func storeSortedSets(op setOperator, tx Tx, args []string) (Reply, error) {
	c := setOperation{op: op, suffix: "store"}
	members, err := c.evaluateSortedSets(tx, args[1:])
	if err != nil {
		return Reply{}, err
	}
	return storeSortedSet(tx, args[0], members, "z"+c.commandName())
}

func zintercard(tx Tx, args []string) (Reply, error) {
	members, err := (&setOperation{op: intersection, suffix: "card"}).evaluateSortedSets(tx, args)
	return Int(len(members)), err
}
