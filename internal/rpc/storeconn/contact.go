package storeconn

// SchedulerContact is a service name for a store's gRPC health check. Its status is SERVING while the
// store reaches the leading scheduler. Stores of earlier releases respond with NotFound.
const SchedulerContact = "flotilla.SchedulerContact"
