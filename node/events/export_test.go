package events

import "github.com/hydrastore/hydrastore/internal/fairqueue"

// DecodeSlots lets a test play streams that are decoding.
func (h *Hub) DecodeSlots() *fairqueue.Semaphore { return h.decodeSlots }
