package linkcheck

// These are the limits of a gateway that an application can reach, as reports and metrics name them.
const (
	LimitConnections  = "connections"
	LimitRequests     = "requests"
	LimitStreams      = "streams"
	LimitWatches      = "watches"
	LimitMemory       = "memory"
	LimitResponseSize = "response-size"
)
