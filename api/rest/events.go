package rest

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/api/internal/httpx"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

const (
	// eventsType is the media type of server-sent events.
	eventsType = "text/event-stream"
	// eventsRetry tells browsers to reconnect after one second.
	eventsRetry = "retry: 1000\n\n"
	// StreamKey is the context key under which a streaming response stores its start time.
	StreamKey = "stream"
)

// events serves GET /v1/events until the client disconnects, the service ends the stream, or the server closes its
// listeners at shutdown. In the last case, load balancers already route the reconnecting subscriber to another node.
func (h *Handler) events(c echo.Context, call contract.Call, p apiv1.EventsParams) error {
	subscription := session.SubscribeOptions{State: p.State, After: session.EventID(p.LastEventID)}
	ctx, cancel := context.WithCancel(c.Request().Context())
	defer cancel()
	defer context.AfterFunc(h.Stopping, cancel)()
	stream, err := h.Service.Subscribe(ctx, call, subscription)
	if err != nil {
		return err
	}
	defer stream.Close()
	httpx.AllowLongRequest(c.Request())
	header := c.Response().Header()
	header.Set(echo.HeaderContentType, eventsType)
	header.Set("X-Accel-Buffering", "no") // nginx would buffer events
	c.Response().WriteHeader(http.StatusOK)
	c.Set(StreamKey, time.Now())
	if c.Request().Method == http.MethodHead {
		return nil
	}
	control := http.NewResponseController(c.Response())
	_ = control.SetReadDeadline(time.Time{}) // a timeout would count as a disconnect
	to := &eventWriter{
		to: &deadlineWriter{c.Response(), control, h.WriteTimeout}, flush: control.Flush,
		requestID: header.Get(httpx.HeaderRequestID),
	}
	to.buf.WriteString(eventsRetry)
	for to.send() == nil {
		if err := h.bufferNextBatch(ctx, stream, to); err != nil {
			h.endEventStream(to, err)
			return nil
		}
	}
	return nil
}

// bufferNextBatch waits for events and encodes them. All streams are one flow of EventSlots: every stream encodes every
// event, so a burst of events would otherwise keep all of them runnable at once.
func (h *Handler) bufferNextBatch(ctx context.Context, stream session.EventStream, to *eventWriter) error {
	batch, err := stream.Next(ctx)
	if err != nil {
		return err
	}
	release, err := h.EventSlots.Acquire(ctx, "streams")
	if err != nil {
		return err
	}
	defer release()
	to.writeBatch(batch)
	return nil
}

// endEventStream sends a final event with the problem document that a regular response would carry.
func (h *Handler) endEventStream(to *eventWriter, err error) {
	if h.Stopping.Err() != nil {
		err = contract.ErrStopping()
	}
	status, public := httpx.StatusAndPublicError(err)
	to.writeEvent("", "end", httpx.ProblemDocument(to.requestID, status, public))
	_ = to.send() // the client may be gone
}

// eventWriter writes server-sent events.
type eventWriter struct {
	to        io.Writer
	flush     func() error
	requestID string
	buf       bytes.Buffer
}

// send flushes the buffered events to the client.
func (w *eventWriter) send() error {
	defer w.buf.Reset()
	if _, err := w.to.Write(w.buf.Bytes()); err != nil {
		return err
	}
	return w.flush()
}

func (w *eventWriter) writeBatch(b session.EventBatch) {
	for i := range b.Events {
		e := &b.Events[i]
		w.writeEvent(e.ID, string(e.Kind), e)
	}
	if !b.At.IsZero() {
		// An id without data is not an event. It only advances the client's Last-Event-ID.
		at := apiv1.Timestamp(b.At).AppendTo(nil)
		w.buf.WriteString(": " + string(at[1:len(at)-1]) + "\nid: " + string(b.Through) + "\n\n")
	}
}

func (w *eventWriter) writeEvent(id session.EventID, name string, data any) {
	text, err := json.Marshal(data)
	if err != nil {
		return // models always marshal
	}
	w.buf.WriteString("event: " + name + "\n")
	if id != "" {
		w.buf.WriteString("id: " + string(id) + "\n")
	}
	w.buf.WriteString("data: ")
	w.buf.Write(text)
	w.buf.WriteString("\n\n")
}
