package sessions

import (
	"slices"
	"strings"

	"github.com/hydrastore/hydrastore/fsm"
	"github.com/hydrastore/hydrastore/fsm/fsmpb"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func encodeAttributes(a session.Attributes) []*fsmpb.Attribute {
	names := make([]string, 0, len(a))
	for name := range a {
		names = append(names, name)
	}
	slices.Sort(names)
	out := make([]*fsmpb.Attribute, len(names))
	for i, name := range names {
		out[i] = &fsmpb.Attribute{Name: name, Value: a[name]}
	}
	return out
}

// encodeReservedAttributes converts reserved attributes to their log form, with the reserved prefix.
func encodeReservedAttributes(a session.Attributes) []*fsmpb.Attribute {
	out := encodeAttributes(a)
	for _, attribute := range out {
		attribute.Name = contract.ReservedAttributePrefix + attribute.Name
	}
	return out
}

func attributeChanges(patch session.AttributePatch) []*fsmpb.AttributeChange {
	out := make([]*fsmpb.AttributeChange, 0, len(patch))
	for _, a := range encodeAttributes(session.Attributes(patch)) {
		if contract.IsDeletion(a.Value) {
			out = append(out, &fsmpb.AttributeChange{Name: a.Name, Delete: true})
		} else {
			out = append(out, &fsmpb.AttributeChange{Name: a.Name, Value: a.Value})
		}
	}
	return out
}

// plainAttributes returns the attributes that are neither sealed nor reserved.
func plainAttributes(list []fsm.Attribute) session.Attributes {
	out := make(session.Attributes, len(list))
	for _, a := range list {
		_, _, sealed := fsm.SplitSealedValue(a.Value)
		if !sealed && !strings.HasPrefix(a.Name, contract.ReservedAttributePrefix) {
			out[a.Name] = a.Value
		}
	}
	return out
}

// reservedAttributes returns the attributes reserved for protocols, or nil.
func reservedAttributes(list []fsm.Attribute) (out session.Attributes) {
	for _, a := range list {
		if name, is := strings.CutPrefix(a.Name, contract.ReservedAttributePrefix); is {
			if out == nil {
				out = session.Attributes{}
			}
			out[name] = a.Value
		}
	}
	return out
}
