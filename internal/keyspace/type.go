package keyspace

import "math"

// Type is the data type of a value. The numbers are part of the snapshot format.
type Type uint8

// The data types. Each has a row in typeTable.
const (
	TypeNone Type = iota // of a missing key
	TypeString
	TypeHash
	TypeList
	TypeSet
	TypeSortedSet
	TypeStream

	// TypeUnknown stands for a type of Redis that this package lacks. No value has it, and it is never stored.
	TypeUnknown Type = math.MaxUint8
)

// typeRow declares what code outside a type's own file needs to know about it.
type typeRow struct {
	name      string // as TYPE replies
	class     NotifyClass
	paired    bool // see Type.Paired
	blocking  bool // see Type.Blocking
	buildCost Work // of each element; see BuildCost
	parseCost Work // of each byte, if elements have a structure of their own
	// appendElements adds at least one element, or whole pairs, to v, which is nil or has this type.
	appendElements func(v Value, elements []string) (Value, error)
}

var typeTable = [...]typeRow{
	TypeNone:   {name: "none", class: ClassGeneric},
	TypeString: {name: "string", class: ClassString, appendElements: appendToString},
	TypeHash:   {name: "hash", class: ClassHash, paired: true, buildCost: 400, appendElements: appendToHash},
	TypeList:   {name: "list", class: ClassList, blocking: true, buildCost: 150, appendElements: appendToList},
	TypeSet:    {name: "set", class: ClassSet, buildCost: 700, appendElements: appendToSet},
	TypeSortedSet: {
		name: "zset", class: ClassSortedSet, paired: true, blocking: true, buildCost: 1000,
		appendElements: appendToSortedSet,
	},
	TypeStream: {
		name: "stream", class: ClassStream, blocking: true, buildCost: 200, parseCost: 4, appendElements: appendToStream,
	},
}

func (t Type) row() typeRow {
	if int(t) >= len(typeTable) {
		return typeRow{name: "unknown"}
	}
	return typeTable[t]
}

// Types returns the types that a value can have, in ascending order.
func Types() (types []Type) {
	for t := TypeString; t.Valid(); t++ {
		types = append(types, t)
	}
	return types
}

// ParseType is the inverse of [Type.String]. It returns TypeUnknown for any other name.
func ParseType(name string) Type {
	for t, row := range typeTable {
		if row.name == name {
			return Type(t)
		}
	}
	return TypeUnknown
}

// String returns the name that the TYPE command replies with.
func (t Type) String() string { return t.row().name }

// Valid reports whether a value can have this type.
func (t Type) Valid() bool { return t != TypeNone && int(t) < len(typeTable) }

// Paired reports whether [Value.Elements] yields two elements for each member, such as a field and its value.
func (t Type) Paired() bool { return t.row().paired }

// Blocking reports whether a client can wait for a value of this type, as with BLPOP.
func (t Type) Blocking() bool { return t.row().blocking }

func (t Type) notifyClass() NotifyClass { return t.row().class }
