package rest

import (
	"context"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
	"github.com/hydrastore/hydrastore/session"
)

func (h *Handler) listPolicies(c echo.Context, call contract.Call) error {
	list, err := h.Service.ListPolicies(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, list.ResponseMeta, apiv1.FromPolicies(list.Items))
}

func (h *Handler) getPolicy(c echo.Context, call contract.Call, name string) error {
	policy, err := h.Service.GetPolicy(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	setETag(c, policy.Version)
	return h.writeOK(c, &call, policy.ResponseMeta, apiv1.FromPolicy(policy.Policy))
}

func (h *Handler) putPolicy(c echo.Context, call contract.Call, name string, p apiv1.PutPolicyParams) error {
	return h.changePolicy(c, call, name, p.IfMatch, h.Service.PutPolicy)
}

func (h *Handler) patchPolicy(c echo.Context, call contract.Call, name string, p apiv1.PatchPolicyParams) error {
	return h.changePolicy(c, call, name, p.IfMatch, h.Service.PatchPolicy)
}

type policyChangeFunc func(context.Context, contract.Call, string, session.PolicyChange) (session.PolicyResult, error)

func (h *Handler) changePolicy(
	c echo.Context, call contract.Call, name string, ifMatch *string, f policyChangeFunc,
) error {
	change, err := h.readPolicyChange(c, call, ifMatch)
	if err != nil {
		return err
	}
	policy, err := f(c.Request().Context(), call, name, change)
	if err != nil {
		return err
	}
	setETag(c, policy.Version)
	return h.writeOK(c, &call, policy.ResponseMeta, apiv1.FromPolicy(policy.Policy))
}

func (h *Handler) previewPolicy(c echo.Context, call contract.Call, name string, p apiv1.PreviewPolicyParams) error {
	change, err := h.readPolicyChange(c, call, p.IfMatch)
	if err != nil {
		return err
	}
	preview, err := h.Service.PreviewPolicy(c.Request().Context(), call, name, change)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, preview.Policy.ResponseMeta, apiv1.FromPolicyPreview(preview))
}

func (h *Handler) readPolicyChange(c echo.Context, call contract.Call, ifMatch *string) (session.PolicyChange, error) {
	body, version, err := readJSONAndIfMatch[apiv1.PolicySettings](h, c, call, ifMatch)
	change := body.ToDomain()
	change.IfMatch = version
	return change, err
}

func (h *Handler) deletePolicy(c echo.Context, call contract.Call, name string) error {
	meta, err := h.Service.DeletePolicy(c.Request().Context(), call, name)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) getLimits(c echo.Context, call contract.Call) error {
	limits, err := h.Service.GetLimits(c.Request().Context(), call)
	if err != nil {
		return err
	}
	setETag(c, limits.Version)
	return h.writeOK(c, &call, limits.ResponseMeta, apiv1.FromLimits(limits.ClusterLimits))
}

func (h *Handler) patchLimits(c echo.Context, call contract.Call, p apiv1.PatchLimitsParams) error {
	body, version, err := readJSONAndIfMatch[apiv1.LimitsChange](h, c, call, p.IfMatch)
	if err != nil {
		return err
	}
	change := body.ToDomain()
	change.IfMatch = version
	limits, err := h.Service.PatchLimits(c.Request().Context(), call, change)
	if err != nil {
		return err
	}
	setETag(c, limits.Version)
	return h.writeOK(c, &call, limits.ResponseMeta, apiv1.FromLimits(limits.ClusterLimits))
}
