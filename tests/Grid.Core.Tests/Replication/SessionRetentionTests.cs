using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Replication.Sessions;
using Xunit;

namespace Grid.Core.Tests.Replication;

/// <summary>Tests that a client can look up a pop whose reply it has lost, however full the shard's session table becomes.</summary>
public sealed class SessionRetentionTests
{
    private const ulong Consumer = 1;

    private static readonly Op Pop = new(OperationKind.WriteCommand, "queue") { Encoded = CommandRig.Encode("BLPOP", "queue", "0") };
    private static readonly Op Set = Op.Set("other");

    private readonly Dictionary<ulong, long> _batches = [];
    private PrimaryRig _rig = null!;

    private SessionTable Sessions => _rig.Copy.Sessions;

    [Fact]
    public void New_clients_evict_the_other_sessions()
    {
        PopWith(new PrimaryOptions { SessionsMax = 2, MaxExtraSessions = 1 });
        for (ulong client = 2; client < 10; client++)
            Assert.Equal(OperationStatus.Ok, Send(client, Set, operation: 1).Status);
        Assert.Equal(3, Sessions.Count);
        AssertPopIsFound();
    }

    [Fact]
    public void The_operations_of_other_clients_do_not_evict_it()
    {
        PopWith(new PrimaryOptions { SessionEntriesTotalMax = 3, MaxExtraSessionEntries = 2 });
        for (long operation = 1; operation <= 4; operation++)
            Assert.Equal(OperationStatus.Ok, Send(client: 2, Set, operation).Status);
        Assert.Equal(OperationStatus.Overloaded, Send(client: 2, Set, operation: 5).Status);
        Assert.Equal(OperationStatus.Ok, Send(client: 2, Set, operation: 6, settledBelow: 2).Status);
        Assert.Equal(5, Sessions.Entries);
        AssertPopIsFound();
    }

    [Fact]
    public void Later_operations_of_its_own_client_do_not_displace_it()
    {
        PopWith(new PrimaryOptions { SessionEntriesMax = 2, MaxExtraSessionEntries = 2 });
        for (long operation = 2; operation <= 4; operation++)
            Assert.Equal(OperationStatus.Ok, Send(Consumer, Set, operation).Status);
        long end = _rig.Core.LogEnd;
        Assert.Equal(OperationStatus.Overloaded, Send(Consumer, Set, operation: 5).Status);
        Assert.Equal(end, _rig.Core.LogEnd);
        AssertPopIsFound();

        Assert.Equal(OperationStatus.Ok, Send(Consumer, Set, operation: 6, settledBelow: 2).Status);
        Assert.Equal(2, Sessions.Entries);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_table_of_pops_rejects_new_clients_until_the_pops_are_settled_or_their_clients_have_gone(bool isSettled)
    {
        PopWith(new PrimaryOptions { SessionsMax = 1, MaxExtraSessions = 1 });
        Assert.Equal(OperationStatus.Ok, Send(client: 2, Pop, operation: 1).Status);
        Assert.Equal(OperationStatus.Overloaded, Send(client: 3, Set, operation: 1).Status);
        AssertPopIsFound();

        _rig.PassTime(isSettled ? 1000 : _rig.Options.ClientIdleMs);
        for (ulong client = 1; isSettled && client <= 2; client++)
            Send(client, Op.Get("any"), operation: 2, settledBelow: 2);
        Assert.Equal(OperationStatus.Ok, Send(client: 3, Set, operation: 2, settledBelow: 2).Status);
        Assert.Equal(1, Sessions.Count);
    }

    private void PopWith(PrimaryOptions options)
    {
        _rig = new PrimaryRig(options with { Replicas = 0 });
        _rig.Do(Pop with { Encoded = CommandRig.Encode("RPUSH", "queue", "job", "next") });
        Assert.Contains("job", Send(Consumer, Pop, operation: 1).Value, StringComparison.Ordinal);
    }

    private void AssertPopIsFound()
    {
        Result found = Send(Consumer, Pop with { Flags = OperationFlags.OnlyLookUp }, operation: 1, repeats: true);
        Assert.Equal(OperationStatus.Ok, found.Status);
        Assert.Contains("job", found.Value, StringComparison.Ordinal);
    }

    private Result Send(ulong client, Op request, long operation, long settledBelow = 1, bool repeats = false)
    {
        long batch = _batches[client] = _batches.GetValueOrDefault(client) + 1;
        return _rig.Execute(Requests.Build(
            [request],
            client: client,
            number: batch,
            acknowledgedBelow: batch,
            firstOperation: operation,
            settledBelow: settledBelow,
            repeats: repeats)).Done.Only;
    }
}
