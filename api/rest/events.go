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
	"github.com/hydrastore/hydrastore/session"
)

const (
	// eventsType is the media type of server-sent events.
	eventsType = "text/event-stream"
	// eventsRetry tells browsers to come back after a second.
	eventsRetry = "retry: 1000\n\n"
	// StreamKey of a request's context holds when the answer began, where it has no end of its own.
	StreamKey = "stream"
)

// events serves GET /v1/events. It ends when the client goes, the service ends the stream, or the listeners close: by
// then load balancers lead its follower to another node.
func (h *Handler) events(c echo.Context, call session.Call, p apiv1.EventsParams) error {
	follow := session.Follow{State: p.State, After: session.EventID(p.LastEventID)}
	ctx, cancel := context.WithCancel(c.Request().Context())
	defer cancel()
	defer context.AfterFunc(h.Stopping, cancel)()
	stream, err := h.Service.Follow(ctx, call, follow)
	if err != nil {
		return err
	}
	defer stream.Close()
	header := c.Response().Header()
	header.Set(echo.HeaderContentType, eventsType)
	header.Set("X-Accel-Buffering", "no") // nginx would keep events back
	c.Response().WriteHeader(http.StatusOK)
	c.Set(StreamKey, time.Now())
	if c.Request().Method == http.MethodHead {
		return nil
	}
	control := http.NewResponseController(c.Response())
	_ = control.SetReadDeadline(time.Time{}) // it would count as the client's end
	to := &eventWriter{
		to: &patientWriter{c.Response(), control, h.WriteTimeout}, flush: control.Flush,
		id: header.Get(httpx.HeaderRequestID),
	}
	to.text.WriteString(eventsRetry)
	for to.send() == nil {
		batch, err := stream.Next(ctx)
		if err != nil {
			h.endEvents(to, err)
			return nil
		}
		to.batch(batch)
	}
	return nil
}

// endEvents says why the stream ends, as an answer without a stream would have.
func (h *Handler) endEvents(to *eventWriter, err error) {
	if h.Stopping.Err() != nil {
		err = session.ErrStopping()
	}
	status, shown := httpx.ProblemOf(err)
	to.event("", "end", httpx.ProblemModel(to.id, status, shown))
	_ = to.send() // the client may be gone
}

// eventWriter writes server-sent events.
type eventWriter struct {
	to    io.Writer
	flush func() error
	id    string // of the request
	text  bytes.Buffer
}

// send hands what was written to the client.
func (w *eventWriter) send() error {
	defer w.text.Reset()
	if _, err := w.to.Write(w.text.Bytes()); err != nil {
		return err
	}
	return w.flush()
}

func (w *eventWriter) batch(b session.EventBatch) {
	for i := range b.Events {
		e := &b.Events[i]
		w.event(e.ID, string(e.Kind), e)
	}
	if !b.At.IsZero() {
		// An id without data is no event. It moves what the client sends as Last-Event-ID.
		at := apiv1.Timestamp(b.At).AppendTo(nil)
		w.text.WriteString(": " + string(at[1:len(at)-1]) + "\nid: " + string(b.Through) + "\n\n")
	}
}

func (w *eventWriter) event(id session.EventID, name string, data any) {
	text, err := json.Marshal(data)
	if err != nil {
		return // models have nothing that JSON has not
	}
	w.text.WriteString("event: " + name + "\n")
	if id != "" {
		w.text.WriteString("id: " + string(id) + "\n")
	}
	w.text.WriteString("data: ")
	w.text.Write(text)
	w.text.WriteString("\n\n")
}
