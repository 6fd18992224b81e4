# Mutants that change no result: id, and the reason. A model judged them by reading; they are not run.
"d9c00679bf": a count of replacements always comes with the time of the last
"8735e8d761": the next parser refuses an instant without an offset, with the same result
"c01d1b3a22": the flag is not read without a Lease, and is set anew when one appears
"4e30e99035": every observation of Cluster API without a version comes with a reason
"9ea15fb8f5": the time of the last replacement is set only together with a count above zero
"6a2bdbd47d": the source of Machines watches the same group before the controller starts
"05d36b143b": the flag is read only with a reason for doubt, which is empty here
"28c34973a4": the flag is read only with a reason for doubt, which is empty here
"0584df5523": a MODIFIED change always has the old object
"f9abbb74a3": each term sets the time before the first search reads it
"d6b60babcc": the function is registered only if there is a callback
"1ac38b3014": a shortcut; a part that is synced stays synced
"7142a0f61b": both callers stop reading after the first empty block
"529eabd9f8": it is read only after a response, whose head sets it
"36f729b530": the pool holds only connections that were made, and those lose their transport only when they are closed
"5e252aabae": during a handshake no exchange is active, so only the pending handshake itself gets here
"63d0ae42ef": a connection that receives data and is not closed has a transport
"f36f56bcb1": the controller reads the flag only after attaching, which sets it
"8e1668fa61": a cut that starts at the end leaves the same piece, appended in the loop and not after it
"60bcfdc0d9": None is replaced on the next line, and an empty list yields nothing either
"b2b254b496": a shortcut; with the earlier era the remaining days take the exact conversion, which gives the same instants
"16958e3a7a": without windows it sorts the hours, which are sorted already
"c8f2fe3639": the instant is ignored when the verdict is unchanged, the only case in which this one is chosen
"a0d92f7041": the rule is not called without a base, so its stand-in verdict is never read
"a4c068bbc8": with one part, the informer's status is that part's
"d6b85ee33c": only the start of the appended interval is read
"705c0d17c1": a number of 0 gives an offset outside the range either way
