package transport

import "github.com/hashicorp/raft"

// MessageKind is the kind of a message between Raft nodes.
type MessageKind string

// The kinds of messages.
const (
	KindHeartbeat     MessageKind = "heartbeat"
	KindAppendEntries MessageKind = "append entries"
	KindVote          MessageKind = "request vote"
	KindPreVote       MessageKind = "request pre-vote"
	KindSnapshot      MessageKind = "install snapshot"
	KindTimeoutNow    MessageKind = "timeout now"
)

// Message describes a message's kind, sender and recipient.
type Message struct {
	Kind     MessageKind
	From, To raft.ServerAddress
	ToID     raft.ServerID
}

// FaultInjector lets a test drop and delay messages. Its methods are called concurrently, on the sending goroutines.
// They block to delay a message. They return an error to drop it, and raft receives that error instead of a response.
type FaultInjector interface {
	// Request is called before a request is sent. After an error the peer never sees it.
	Request(Message) error
	// Response is called after the peer has responded. An error hides the response from the sender.
	Response(Message) error
}

// noFaults injects no faults.
type noFaults struct{}

func (noFaults) Request(Message) error  { return nil }
func (noFaults) Response(Message) error { return nil }
