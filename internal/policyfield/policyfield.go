// Package policyfield declares each field of a [session.Policy] once. The default policy, merge patches, the mapping to
// the REST models, the keys of the configuration file, and the CLI's flags and table derive from [All].
package policyfield

import (
	"reflect"

	"github.com/hydrastore/hydrastore/session"
)

// Kind determines the type of a field, and how each interface writes its values.
type Kind int

// The kinds of fields.
const (
	Bool         Kind = iota
	Limit             // an int; 0 = none
	Duration          // a time.Duration; 0 = none
	AutoDuration      // a time.Duration, or session.TouchWindowAuto
	Enum              // a string type with one of Field.Choices
)

// Field is one setting of a policy. Its setters convert a value to the field's type, such as a string to a
// session.OnLimit, and panic if that is impossible. They do not validate it.
type Field struct {
	Name    string // in the REST API and the configuration file; that of a duration ends in _s
	Kind    Kind
	Default any      // nil = the zero value
	Choices []string // of an Enum
	Help    string   // of the CLI's flag

	// of returns pointers to the field in a policy and in a change.
	of func(*session.Policy, *session.PolicyChange) (inPolicy, inChange any)
}

func (f Field) inPolicy(p *session.Policy) reflect.Value {
	pointer, _ := f.of(p, &session.PolicyChange{})
	return reflect.ValueOf(pointer).Elem()
}

func (f Field) inChange(c *session.PolicyChange) reflect.Value {
	_, pointer := f.of(&session.Policy{}, c)
	return reflect.ValueOf(pointer).Elem()
}

// Get returns the field's value in p.
func (f Field) Get(p session.Policy) any { return f.inPolicy(&p).Interface() }

// Set stores a value in p.
func (f Field) Set(p *session.Policy, value any) {
	field := f.inPolicy(p)
	field.Set(reflect.ValueOf(value).Convert(field.Type()))
}

// GetChange returns the value that c gives the field. ok is false if c leaves it unchanged.
func (f Field) GetChange(c session.PolicyChange) (value any, ok bool) {
	pointer := f.inChange(&c)
	if pointer.IsNil() {
		return nil, false
	}
	return pointer.Elem().Interface(), true
}

// SetChange makes c give the field a value.
func (f Field) SetChange(c *session.PolicyChange, value any) {
	pointer := f.inChange(c)
	valueType := pointer.Type().Elem()
	pointer.Set(reflect.New(valueType))
	pointer.Elem().Set(reflect.ValueOf(value).Convert(valueType))
}
