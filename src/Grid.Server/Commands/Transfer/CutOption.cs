using System.CommandLine;

namespace Grid.Server.Commands.Transfer;

/// <summary>The option of <c>grid backup</c> and <c>grid export</c> that gives up the consistency of transactions.</summary>
internal sealed class CutOption : Option<bool>
{
    public CutOption()
        : base("--per-shard") =>
        Description = "Capture each shard at its own point in time, so that transactions across shards may be incomplete. Use this to " +
            "save the data of a cluster that is short of memory. Every shard needs a primary.";
}
