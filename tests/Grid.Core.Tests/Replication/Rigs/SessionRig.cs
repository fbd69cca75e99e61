using Grid.Formats.Operations;
using Grid.Replication.Copies;
using Grid.Replication.Primary;
using Grid.Replication.Records;
using Grid.Replication.Sessions;
using Grid.Storage;
using Xunit;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>A primary without replicas whose sessions have a budget, and clients that settle nothing.</summary>
internal sealed class SessionRig
{
    private static readonly PrimaryOptions Options = new() { Replicas = 0 };

    private readonly Dictionary<ulong, long> _batches = [];

    /// <param name="budget">The silo's budget, or null to keep sessions as version 0.6.0 does.</param>
    public SessionRig(SessionBudget? budget) => Primary = new PrimaryRig(Options, NewCopy(budget));

    public PrimaryRig Primary { get; private set; }

    public SessionTable Sessions => Primary.Copy.Sessions;

    public static ShardCopy NewCopy(SessionBudget? budget, Guid? id = null) =>
        new(0, new CopyName("a", id ?? Guid.NewGuid()), new PagePool()) { State = CopyState.Complete, SessionBudget = budget };

    /// <summary>Starts the next epoch on a copy.</summary>
    public void FailOverTo(ShardCopy copy)
    {
        Primary.Core.StepDown("failover");
        Primary = new PrimaryRig(Options, copy, Primary.Core.Record.WithPrimary(copy.Name, Primary.Core.Epoch + 1, [], Guid.NewGuid()));
        _batches.Clear();
    }

    public Answer Send(ulong client, long first, bool repeats, params Op[] operations)
    {
        long batch = _batches[client] = _batches.GetValueOrDefault(client) + 1;
        return Primary.Execute(Requests.Build(
            operations,
            client: client,
            number: batch,
            epoch: Primary.Core.Epoch,
            acknowledgedBelow: batch,
            firstOperation: first,
            settledBelow: 1,
            repeats: repeats)).Done;
    }

    public Result Increment(ulong client, long operation, bool repeats = false) => Send(client, operation, repeats, Op.Add("n", 1)).Only;

    /// <summary>Overwrites the same 1,000 keys, which leaves 32 KiB of records.</summary>
    public void RunJob(ulong client)
    {
        Answer answer = Send(client, first: 1, repeats: false, [.. Enumerable.Range(0, 1000).Select(static key => Op.Set($"p{key}"))]);
        Assert.Equal(1000, answer.Results.Count(static result => result.Status == OperationStatus.Ok));
    }

    public void Close(ulong client) => Assert.False(Primary.Execute(ClosingNotice.Create(shard: 0, client)).IsWaiting);
}
