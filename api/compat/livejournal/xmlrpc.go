package livejournal

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/hydrastore/hydrastore/api/compat/livejournal/xmlrpc"
	"github.com/hydrastore/hydrastore/api/protocol"
	"github.com/hydrastore/hydrastore/internal/clientnet"
)

const methodPrefix = "LJ.XMLRPC."

// parseTimeout is the time within which a call must have been parsed, including its wait for a slot.
const parseTimeout = 5 * time.Second

// parseXMLRPC parses a call in a slot. It needs no key, and XML of the largest size takes milliseconds.
func (h *handler) parseXMLRPC(ctx context.Context, in *protocol.Request) (call xmlrpc.MethodCall, err error) {
	ctx, cancel := context.WithTimeout(ctx, parseTimeout)
	defer cancel()
	release, err := h.parsers.Acquire(ctx, clientnet.Subnet(in.Call.Address).String())
	if err != nil {
		return call, err
	}
	defer release()
	if call, err = xmlrpc.Parse(in.Body, xmlrpc.ParseLimits{Values: MaxArguments}); err != nil {
		return call, newValidationError(codeArguments, err.Error())
	}
	return call, nil
}

// serveXMLRPC handles one XML-RPC call.
func (h *handler) serveXMLRPC(ctx context.Context, in *protocol.Request) (protocol.Response, error) {
	call, err := h.parseXMLRPC(ctx, in)
	if err != nil {
		return protocol.Response{}, err
	}
	mode, known := strings.CutPrefix(call.Method, methodPrefix)
	if !known || !slices.Contains(supportedRequestModes(), mode) {
		return protocol.Response{}, newValidationError(codeMethod, "")
	}
	r := &request{mode: mode, call: in.Call, headers: in.Header}
	out, err := h.dispatchXMLRPC(ctx, r, call.Params)
	if err != nil {
		return protocol.Response{}, &errorWithRequest{err: err, mode: mode}
	}
	return protocol.Response{
		Status: http.StatusOK, ContentType: "text/xml", Body: xmlrpc.EncodeResponse(out.toXMLRPC()), Header: out.httpHeader(),
		Operation: mode,
	}, nil
}

// dispatchXMLRPC reads the arguments from the XML-RPC call's single parameter and executes the request.
func (h *handler) dispatchXMLRPC(ctx context.Context, r *request, params []xmlrpc.Value) (reply, error) {
	args, ids, err := parseParams(params)
	if err != nil {
		return reply{}, err
	}
	r.args, r.ids = selectArguments(args), ids
	if r.mode == modeChallenge {
		return h.dispatch(ctx, r)
	}
	name, sent := args["username"]
	if !sent || name == "" {
		return reply{}, newValidationError(codeMissing, "")
	}
	var ok bool
	if r.user, ok = h.config.canonicalUserName(name); !ok {
		return reply{}, newValidationError(codeUserName, "")
	}
	out, err := h.dispatch(ctx, r)
	delete(out.strings, "name") // flat protocol only
	return out, err
}

// parseParams returns the members of the XML-RPC call's struct parameter, and the sessions to expire. It ignores nested
// structs, which no supported operation uses.
func parseParams(params []xmlrpc.Value) (args map[string]string, ids []string, err error) {
	args = map[string]string{}
	switch {
	case len(params) > 1:
		return nil, nil, newValidationError(codeTooMany, "")
	case len(params) == 0:
		return args, nil, nil
	case params[0].Kind != xmlrpc.Struct:
		return nil, nil, newValidationError(codeArguments, "the parameter must be a struct")
	}
	for name, v := range params[0].Members {
		switch {
		case v.Kind == xmlrpc.Scalar:
			args[name] = v.Text
		case v.Kind == xmlrpc.Array && name == "expire":
			for _, id := range v.Items {
				if id.Kind == xmlrpc.Scalar {
					ids = append(ids, id.Text)
				}
			}
		}
	}
	if id, single := args["expire"]; single { // undocumented, but unambiguous
		ids = append(ids, id)
	}
	return args, ids, nil
}

// toXMLRPC converts a reply to an XML-RPC struct.
func (r reply) toXMLRPC() xmlrpc.ResponseStruct {
	out := xmlrpc.ResponseStruct{}
	for name, text := range r.strings {
		out[name] = text
	}
	for name, n := range r.numbers {
		out[name] = n
	}
	for _, name := range r.lists {
		out[name] = nil
	}
	return out
}

func xmlrpcErrorResponse(f protocol.Failure) protocol.Response {
	var a *errorWithRequest
	if !errors.As(f.Err, &a) {
		a = &errorWithRequest{}
	}
	result := faultOf(f)
	return protocol.Response{
		Status:      httpStatus(f),
		ContentType: "text/xml",
		Body:        xmlrpc.EncodeFault(result.code, result.text),
		Operation:   a.mode,
	}
}
