using Grid.Formats.Operations;
using Grid.Node.Primaries;
using Grid.Node.Telemetry;
using Grid.Replication.Links;
using Grid.Replication.Primary;
using Grid.Storage;

namespace Grid.Silo.Grains;

/// <content>Metrics and traces for the primary's operations.</content>
internal sealed partial class ShardGrain
{
    /// <summary>Null until a write is traced.</summary>
    private AwaitedAcknowledgements? _awaited;
    private OperationTally?[] _tallies = new OperationTally?[4];

    void IPrimaryOutput.CountOperations(object token, Keyspace? keyspace, OperationKind kind, OperationStatus status, int count) =>
        ((ReplyToken)token).Tally.Add(new BatchTally.Group(TallyOf(keyspace), kind, status, count));

    void IPrimaryOutput.NoteExecuted(object token, long offset)
    {
        if (((ReplyToken)token).Trace is not { } trace)
            return;
        trace.NoteExecuted(offset);
        if (offset == 0)
            return;
        _awaited ??= new AwaitedAcknowledgements();
        IEnumerable<LinkView> online = _primary!.ViewLinks().Where(static link => link.Phase == LinkPhase.Online);
        _awaited.Add(trace.Shard, offset, online.Select(static link => link.Silo));
    }

    void IPrimaryOutput.CountExpired(Keyspace keyspace) => TallyOf(keyspace).AddExpired();

    void IPrimaryOutput.CountEvicted(Keyspace keyspace) => TallyOf(keyspace).AddEvicted();

    void IShardOwner.OnExecuting(ReplyToken token, in BatchBytes request) =>
        token.Trace = BatchTrace.AtShard(token.Trace, request, _shard, _host!.Primary.Epoch);

    void IShardOwner.OnAcknowledging(in Acknowledgement acknowledgement)
    {
        if (_awaited is { IsEmpty: false })
            _awaited.OnAcknowledged(acknowledgement);
    }

    /// <summary>Caches the tally by keyspace ID, which is stable, so that each name is looked up once per activation.</summary>
    private OperationTally TallyOf(Keyspace? keyspace)
    {
        if (keyspace is null)
            return operations.TallyOf("");
        if (keyspace.Id >= _tallies.Length)
            Array.Resize(ref _tallies, Math.Max(keyspace.Id + 1, _tallies.Length * 2));
        OperationTally? tally = _tallies[keyspace.Id];
        if (tally is null || (tally.Keyspace != keyspace.Name && tally.Keyspace != Client.Telemetry.GridTelemetry.OtherKeyspaces))
            _tallies[keyspace.Id] = tally = operations.TallyOf(keyspace.Name);
        return tally;
    }
}
