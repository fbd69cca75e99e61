using System.CommandLine;
using Grid.Client.Contracts.Operator;
using Grid.Silo.Cuts;

namespace Grid.Server.Commands.Transfer;

/// <summary>The option of <c>grid backup</c> and <c>grid export</c> that gives up the consistency of transactions.</summary>
internal sealed class CutOption : Option<bool>
{
    /// <summary>What to add to the message of a <see cref="CutException"/>.</summary>
    public const string Hint = "Try again, or add --per-shard to accept that transactions across shards may be incomplete.";

    public CutOption()
        : base("--per-shard") =>
        Description = "Capture each shard at its own point in time, so that transactions across shards may be incomplete. Use this to " +
            "save the data of a cluster that is short of memory or has lost its quorum.";

    /// <summary>Returns the source of the cut, or null if the user wants none.</summary>
    public ICutSource? SourceOf(ParseResult parsed, IGridOperatorGrain grid, ClusterStatus status) =>
        parsed.GetValue(this) ? null : new OperatorCutSource(grid, status.FormatLevel);
}
