// Package trial runs a scheduler and three stores as processes, and kills and cuts off the stores
// while clients use them. The last steps of labs 3 and 9 are built on it. Start with [Start].
//
// Only what clients have seen is judged. Whatever else a trial looks at sets its pace.
package trial
