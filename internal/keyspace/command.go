package keyspace

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// Flags are properties of a command.
type Flags uint8

// The flags of commands.
const (
	Write  Flags = 1 << iota // may modify the keyspace
	Random                   // calls Tx.Random
	Opaque                   // uses nothing of a value but its type, and stores no new one
)

// Command is a row of the command table; callers must not modify it. All args exclude the command's name. Run,
// Unconditional, UpdateOnly and Timeout require args that [Command.CheckArity] accepts.
type Command struct {
	Name  string // lower case
	Arity int    // as in Redis: the number of arguments including the name; -n means at least n
	Flags Flags
	Keys  KeySpec
	// Subcommands has the arity of each subcommand that Redis knows, if the first argument is one. Run rejects those
	// that are out of scope.
	Subcommands map[string]int

	// Run executes the command. If it returns an error, it has written nothing and the reply is meaningless. The error is
	// an [Error] or comes from the Tx.
	Run func(tx Tx, args []string) (Reply, error)
	// Unconditional reports whether the command stores its arguments whatever value the key has. A logout tombstone may
	// suppress such a write. Nil means false.
	Unconditional func(args []string) bool
	// UpdateOnly reports whether the command's only condition is that the key exists, and its reply is null otherwise.
	// A logout tombstone may suppress such a write, with that reply. Nil means false.
	UpdateOnly func(args []string) bool
	// Timeout is set for blocking commands and returns how long the client wants to wait; 0 means forever. Run never
	// blocks: it returns a null reply, as Redis does inside MULTI, and the caller waits and retries. After an error,
	// the arguments are invalid or do not ask to wait, and the first reply of Run is final. Timeout is not metered, and
	// for a pop it can cost as much as Run.
	Timeout func(args []string) (time.Duration, error)
	// Awaits is the type whose write to one of the keys ends the wait of a blocking command.
	Awaits Type
}

// KeySpec locates the keys of a command. As in COMMAND INFO, the name has position 0 and -1 is the last argument.
type KeySpec struct {
	First, Last, Step int // a fixed range; First = 0 means none
	NumKeys           int // the position of a number that is followed by as many keys; 0 means none
	// Keyword, in lower case, precedes keys that are followed by one further argument for each; "" means none.
	Keyword string
}

var (
	oneKey  = KeySpec{First: 1, Last: 1, Step: 1}
	twoKeys = KeySpec{First: 1, Last: 2, Step: 1}
	allKeys = KeySpec{First: 1, Last: -1, Step: 1}

	keyAfterSubcommand = KeySpec{First: 2, Last: 2, Step: 1}
)

var commandTable = indexByName(
	serverCommands(), genericCommands(), expiryCommands(), stringCommands(), counterCommands(), bitmapCommands(),
	hashCommands(), listCommands(), popCommands(), setCommands(), sortedSetCommands(), rangeCommands(),
	setAlgebraCommands(), streamCommands(), pubsubCommands(),
)

func indexByName(groups ...[]Command) map[string]*Command {
	table := map[string]*Command{}
	for _, c := range slices.Concat(groups...) {
		table[c.Name] = &c
	}
	return table
}

// maxKeyword exceeds the length of every command name and option.
const maxKeyword = 32

// Lookup returns the command with a name in any case, or nil. It does not allocate.
func Lookup(name string) *Command {
	var buffer [maxKeyword]byte
	return commandTable[string(appendLowerASCII(buffer[:0], name))]
}

// normalizeKeyword returns an argument in the form in which it is compared with the names of options.
func normalizeKeyword(arg string) string {
	return string(appendLowerASCII(make([]byte, 0, maxKeyword), arg))
}

// appendLowerASCII lowers ASCII letters only. Unicode's case folding would accept spellings that Redis rejects.
func appendLowerASCII(buffer []byte, s string) []byte {
	for i := range min(len(s), maxKeyword) {
		c := s[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		buffer = append(buffer, c)
	}
	return buffer
}

// Commands returns all commands, sorted by name.
func Commands() []*Command {
	return slices.SortedFunc(maps.Values(commandTable), func(a, b *Command) int { return strings.Compare(a.Name, b.Name) })
}

// CheckArity returns Redis's [Error] if the number of arguments contradicts Arity, or a subcommand is unknown.
func (c *Command) CheckArity(args []string) error {
	if !hasArity(args, c.Arity) {
		return arityError(c.Name)
	}
	if c.Subcommands == nil {
		return nil
	}
	subcommand := normalizeKeyword(args[0])
	arity, exists := c.Subcommands[subcommand]
	switch {
	case !exists:
		return UnknownSubcommandError(c.Name, args[0])
	case !hasArity(args, arity):
		return arityError(c.Name + "|" + subcommand)
	}
	return nil
}

func hasArity(args []string, arity int) bool {
	n := len(args) + 1
	return n == arity || (arity < 0 && n >= -arity)
}

// KeyIndexes returns the ascending positions in args of all keys that Run may access by name. Args may be malformed.
func (c *Command) KeyIndexes(args []string) []int {
	var indexes []int
	first, last, step := c.KeyRange()
	if last < 0 {
		last += len(args) + 1
	}
	for position := first; first > 0 && position <= min(last, len(args)); position += step {
		indexes = append(indexes, position-1)
	}
	if start := c.Keys.NumKeys; start > 0 && start <= len(args) {
		if n, err := ParseInt(args[start-1]); err == nil && n <= int64(len(args)-start) {
			for i := range n {
				indexes = append(indexes, start+int(i))
			}
		}
	}
	if c.Keys.Keyword == "" {
		return indexes
	}
	start := 1 + slices.IndexFunc(args, func(arg string) bool { return normalizeKeyword(arg) == c.Keys.Keyword })
	for i := 0; start > 0 && i < (len(args)-start)/2; i++ {
		indexes = append(indexes, start+i)
	}
	return indexes
}

// KeyRange returns the fixed key positions that COMMAND INFO reports.
func (c *Command) KeyRange() (first, last, step int) { return c.Keys.First, c.Keys.Last, c.Keys.Step }

// IsDeletion reports whether a command, in lower case, is one with which session libraries log out.
func IsDeletion(command string) bool { return command == "del" || command == "unlink" }

type runFunc = func(tx Tx, args []string) (Reply, error)

// withTypedKey wraps a command so that its first argument is loaded as a key of type V; run gets the remaining
// arguments. Commands that must report invalid arguments before WRONGTYPE, as in Redis, call loadKey directly instead.
func withTypedKey[V Value](run func(s keyWithValue[V], args []string) (Reply, error)) runFunc {
	return func(tx Tx, args []string) (Reply, error) {
		s, err := loadKey[V](tx, args[0])
		if err != nil {
			return Reply{}, err
		}
		return run(s, args[1:])
	}
}

// bindFirstArgument binds the first parameter of a function that implements several commands.
func bindFirstArgument[T any](run func(T, Tx, []string) (Reply, error), variant T) runFunc {
	return func(tx Tx, args []string) (Reply, error) { return run(variant, tx, args) }
}

func alwaysTrue([]string) bool { return true }

func arityError(name string) error {
	return Error("ERR wrong number of arguments for '" + name + "' command")
}

// unsupportedError rejects an option or subcommand of Redis that is out of scope.
func unsupportedError(command, option string) error {
	return Error(CodeUnsupported + " " + strings.ToUpper(command+" "+option) + " is not supported by Hydrastore")
}

// UnknownSubcommandError returns the [Error] of Redis for a subcommand that does not exist.
func UnknownSubcommandError(command, subcommand string) error {
	return Error("ERR unknown subcommand '" + Excerpt(subcommand) + "'. Try " + strings.ToUpper(command) + " HELP.")
}

// Excerpt returns a client's word for an error reply to that client: on one line and at most 128 bytes, as in Redis.
func Excerpt(word string) string {
	return strings.NewReplacer("\r", " ", "\n", " ").Replace(word[:min(len(word), 128)])
}
