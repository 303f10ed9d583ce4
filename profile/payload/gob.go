package payload

import (
	"encoding/gob"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// gobValue reads what scs, gorilla/sessions and fiber write. It is only called where an operator named a path: gob's
// documentation says that it is not hardened against hostile input. A struct of the application's own makes the whole
// value unreadable, because gob needs its type.
func gobValue(text string) (value any) {
	if len(text) > maxUnpacked {
		return nil
	}
	defer func() {
		if recover() != nil {
			value = nil
		}
	}()
	gob.Register([]any{})
	gob.Register(map[string]any{})
	var scs struct { // alexedwards/scs/v2, codec.go
		Deadline time.Time
		Values   map[string]any
	}
	if gob.NewDecoder(strings.NewReader(text)).Decode(&scs) == nil {
		values := gobTree(scs.Values, 0)
		if o, ok := values.(object); ok {
			o["Values"] = gobTree(scs.Values, 0)
		}
		return values
	}
	var gorilla map[any]any
	if gob.NewDecoder(strings.NewReader(text)).Decode(&gorilla) == nil {
		return gobTree(gorilla, 0)
	}
	var plain map[string]any
	if gob.NewDecoder(strings.NewReader(text)).Decode(&plain) == nil {
		return gobTree(plain, 0)
	}
	return nil
}

func gobTree(value any, depth int) any {
	if depth > maxDepth {
		return nil
	}
	o := object{}
	switch value := value.(type) {
	case string, bool:
		return value
	case int, int8, int16, int32, int64, uint, uint8, uint16, uint32, uint64:
		return fmt.Sprint(value)
	case map[string]any:
		for name, field := range value {
			o[name] = gobTree(field, depth+1)
		}
	case map[any]any:
		for name, field := range value {
			o.put(gobTree(name, depth+1), gobTree(field, depth+1))
		}
	case []any:
		for i, item := range value {
			o[strconv.Itoa(i)] = gobTree(item, depth+1)
		}
	default:
		return nil
	}
	return o
}
