package admin

// Gateways lists the gateways that have reported to the present leader within ten minutes.
type Gateways struct {
	Gateways []Gateway `json:"gateways"`
}

// Gateway describes a gateway by its last report.
type Gateway struct {
	Address     string    `json:"address"`
	AgeSeconds  float64   `json:"age_seconds"`           // of the report
	Silent      bool      `json:"silent"`                // several reports are overdue
	Unreachable []Subject `json:"unreachable,omitempty"` // stores and schedulers
}
