// Package intake counts the requests that a store has in service, and limits their memory.
//
// A request takes room from a Budget before it is received, and gives it back when it is answered.
// Load holds the budgets of a store, and Frame accounts for the commands that arrive together.
package intake
