package errcode

// Header is the HTTP header in which an error response carries its code. The bodies stay as
// released clients and pd-ctl know them.
const Header = "Flotilla-Error-Code"

// HTTPStatus returns the status with which the HTTP API reports err. Only codes that have a status
// count, and an error without such a code is [Unavailable].
//
// So the same error can have different codes at the two exits. If the scheduler times out while it
// calls a store, it was not the caller's time limit that passed, and the caller should try again.
// Likewise, [NoRoute] in an error means that another server lacks a route, not this one.
func HTTPStatus(err error) int {
	found := codesIn(err)
	for _, entry := range Table {
		if entry.Status != 0 && entry.Code != NoRoute && found[entry.Code] != nil {
			return entry.Status
		}
	}
	return 503
}

// FromHTTPStatus returns the code of an error response. It needs no [Header], so it also serves
// for the responses of earlier releases. Status 404 is [NotFound]: only the body can tell that the
// route itself is missing.
func FromHTTPStatus(status int) string {
	if status == 405 {
		return NoRoute
	}
	for _, entry := range Table {
		if entry.Status != 0 && entry.Status == status {
			return entry.Code
		}
	}
	return Failed
}
