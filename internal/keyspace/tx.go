package keyspace

// Databases is the number of databases that clients can select, as in the default configuration of Redis.
const Databases = 16

// SystemDatabase holds the server's own replicated data about an application, such as subscriptions. Clients cannot
// select it, FLUSHALL omits it, and it emits no notifications.
const SystemDatabase = Databases

// NotifySetting is the key in SystemDatabase whose string is the value of the Redis setting of the same name.
const NotifySetting = "notify-keyspace-events"

// Entry is the content of a key. The zero Entry stands for a missing key.
type Entry struct {
	Value    Value
	ExpireAt int64 // Unix milliseconds; the key exists up to and including this time. 0 = no expiry
}

// Tx is one database within a transaction. A command sees its own writes and those of earlier commands.
type Tx interface {
	// Now returns the time of the transaction in Unix milliseconds, on the clock of Entry.ExpireAt. It is constant.
	Now() int64
	// WallOffset returns the milliseconds to add to a time of that clock to get the wall clock's. Clients send and
	// receive absolute times on the wall clock.
	WallOffset() int64
	// Random returns a number in [0, n), the same on every replica. The command needs the flag [Random].
	Random(n int) int
	// Meter accounts for the work of the command itself. The Tx charges for arguments, keys, events and replies.
	Meter
	// Reserve accounts for memory that the command is about to allocate beyond the size of its arguments: bytes of new
	// strings, and ElementBytes for each element. The command returns the error unchanged.
	Reserve(bytes int) error

	// Get returns the content of a key; the zero Entry if the key is missing or has expired.
	Get(key string) Entry
	// Put replaces the content of a key; the zero Entry deletes it. Only a string or stream may be empty. Every Put
	// invalidates WATCH, so a command calls it only where Redis counts the key as modified.
	Put(key string, e Entry)
	// Rename moves an existing key to another name, which it overwrites. A session keeps its identity.
	Rename(from, to string)

	// Scan examines about count keys from a cursor on, and returns those that match a glob pattern and have the type
	// (TypeNone = any). Cursor 0 starts and ends an iteration; any number below 1<<32 is a valid starting point. Scan
	// charges for the keys that it examines.
	Scan(cursor uint64, count int, pattern string, t Type) (keys []string, next uint64, err error)
	// Len returns the number of keys.
	Len() int
	// Flush deletes all keys.
	Flush()

	// DB returns the number of this database, and Select another database within the same transaction.
	DB() int
	Select(db int) Tx

	// Notify records a keyspace notification, such as (ClassList, "lpush", key). Publish records a pub/sub message. Both
	// are delivered when the transaction commits.
	Notify(class NotifyClass, event, key string)
	Publish(channel, message string)
}

// ElementBytes is the memory of one element that a command collects or returns: the size of a [Reply], rounded up.
const ElementBytes = 64

// NotifyClass is a class of keyspace notifications: its letter in the Redis setting notify-keyspace-events.
type NotifyClass byte

// The classes of keyspace notifications. The Tx itself reports ClassExpired, ClassEvicted and ClassNew.
const (
	ClassGeneric   NotifyClass = 'g'
	ClassString    NotifyClass = '$'
	ClassList      NotifyClass = 'l'
	ClassSet       NotifyClass = 's'
	ClassHash      NotifyClass = 'h'
	ClassSortedSet NotifyClass = 'z'
	ClassStream    NotifyClass = 't'
	ClassExpired   NotifyClass = 'x'
	ClassEvicted   NotifyClass = 'e'
	ClassNew       NotifyClass = 'n'
)
