package rest

import (
	"net/http"

	"github.com/labstack/echo/v4"

	"github.com/hydrastore/hydrastore/api/apiv1"
	"github.com/hydrastore/hydrastore/internal/contract"
)

func (h *Handler) clusterStatus(c echo.Context, call contract.Call) error {
	status, err := h.Service.ClusterStatus(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeJSON(c, http.StatusOK, apiv1.FromClusterStatus(status))
}

func (h *Handler) activity(c echo.Context, call contract.Call) error {
	activity, err := h.Service.Activity(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, activity.ResponseMeta, apiv1.FromActivity(activity))
}

func (h *Handler) addMember(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.NewMember](h, c, call)
	if err != nil {
		return err
	}
	meta, err := h.Service.AddMember(c.Request().Context(), call, body.PeerAddress)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) removeMember(c echo.Context, call contract.Call, id string) error {
	meta, err := h.Service.RemoveMember(c.Request().Context(), call, id)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) transferLeadership(c echo.Context, call contract.Call) (err error) {
	var body apiv1.LeaderTransfer // optional
	if c.Request().ContentLength != 0 {
		if body, err = readJSON[apiv1.LeaderTransfer](h, c, call); err != nil {
			return err
		}
	}
	meta, err := h.Service.TransferLeadership(c.Request().Context(), call, body.ID)
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) repairLog(c echo.Context, call contract.Call, p apiv1.RepairLogParams) error {
	meta, err := h.Service.RepairLog(c.Request().Context(), call, p.Force)
	control := http.NewResponseController(c.Response())
	if late := extendIODeadline(control.SetWriteDeadline, h.WriteTimeout); late != nil {
		return late
	}
	if err != nil {
		return err
	}
	return writeNoContent(c, &call, meta)
}

func (h *Handler) reseal(c echo.Context, call contract.Call, p apiv1.ResealParams) error {
	resealed, err := h.Service.Reseal(c.Request().Context(), call, p.Cursor)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, resealed.ResponseMeta, apiv1.FromResealResult(resealed))
}

func (h *Handler) getMigration(c echo.Context, call contract.Call) error {
	migration, err := h.Service.MigrationStatus(c.Request().Context(), call)
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, migration.ResponseMeta, apiv1.FromMigrationStatus(migration))
}

func (h *Handler) stepMigration(c echo.Context, call contract.Call) error {
	body, err := readJSON[apiv1.MigrationStep](h, c, call)
	if err != nil {
		return err
	}
	migration, err := h.Service.Migrate(c.Request().Context(), call, body.ToDomain())
	if err != nil {
		return err
	}
	return h.writeOK(c, &call, migration.ResponseMeta, apiv1.FromMigrationStatus(migration))
}
