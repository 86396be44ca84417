// Package finding decides what an operator should know about a cluster. `flotilla status`, the
// console and the alerts all show its list.
//
// Each kind of finding is a row in Kinds. The rules turn one State into observations, and a Tracker
// turns the observations of successive states into findings. It remembers when each began, holds
// back those that usually pass by themselves, and keeps those that are measured for a while after
// they end, so that a value near its threshold does not come and go.
//
// The package is pure: the same states give the same lists. Package inspector collects the states.
package finding
