// Package fairqueue shares a resource between callers that do not trust each other, and bounds their waiting time.
//
// A flow is the requests of one principal, such as an application, a user or a subnet. Flows nest: a path such as
// {"http", "ann"} names a flow within a group. Every queue of a node follows the same rules:
//
//  1. Waiting flows get equal shares of the resource, measured in the cost of their requests. A flow without a backlog
//     therefore does not wait for the backlog of another.
//  2. No group takes the last free slots (MayTakeSlot).
//  3. A request is rejected on arrival if it would use too much of its time for waiting (Queue.Admits).
//  4. If the queue is full, the largest flow gives way (Queue.Victim).
//
// Queue is the data structure, for owners with their own scheduling. Semaphore limits concurrent work with it.
// RecentAttempts and AuthenticatedSubnets assign flows to subnets. RejectionPacer bounds the time that a node spends on
// rejecting. Turns, time slices and YieldWhileBusy make up for the priorities that Go's scheduler lacks. The time
// slices of all queues in a process shrink while many have a backlog (contention.go), most for floods (floods.go).
package fairqueue
