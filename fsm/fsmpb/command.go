package fsmpb

import "google.golang.org/protobuf/proto"

// KindMessage returns the message in the command's field kind, such as a *CreateSession, or nil if there is none.
func (c *Command) KindMessage() proto.Message {
	m := c.ProtoReflect()
	field := m.WhichOneof(m.Descriptor().Oneofs().ByName("kind"))
	if field == nil {
		return nil
	}
	return m.Get(field).Message().Interface()
}
