// Package webconsole is the command flotilla console. It serves the schedulers' console on this
// machine, and passes the page's requests on with the user's certificate.
//
// Other users of the machine can reach the local port, and so can every web page that the user
// visits. The port therefore serves nothing without a session, which only the first browser that
// opens the printed link obtains.
package webconsole
