using Grid.Formats.Operations;
using Grid.Node.Copies;
using Grid.Replication.Copies;
using Grid.Replication.Records;
using Grid.Replication.Takeover;
using Grid.Silo.Contracts;
using Grid.Silo.Records;
using Grid.Storage;
using Orleans.Serialization;
using Orleans.Storage;

namespace Grid.Silo.Shards;

/// <summary>Runs the steps of a takeover on a scratch copy, so that no blocked shard waits for their compilation.</summary>
/// <remarks>The first takeover of a process calls over a thousand methods for the first time. Thread-safe.</remarks>
internal sealed class TakeoverRehearsal(
    CopyHost host, PagePool pages, GridSettings settings, Serializer messages, IGrainStorageSerializer records)
{
    private const string PreviousSilo = "previous";

    /// <returns>Whether the scratch primary served its calls. The silo's settings or a full memory can prevent that.</returns>
    public bool Run()
    {
        CopyName name = new(host.Silo, Guid.NewGuid());
        using ShardCopy copy = new(0, name, pages) { State = CopyState.Complete, Lineage = Guid.NewGuid() };
        ShardRecord record = Plan(copy);
        records.Serialize(ShardRecordState.From(record));
        RoundTrip(new SyncNeed(Bytes: 1, default));
        ScratchTerm term = new(copy, record, settings.PrimaryOptions, host.Entropy);
        try
        {
            term.Start(RoundTrip(AttachCall.From(term.AttachRequest, traceParent: null)).ToRequest());
            return term.Execute(OperationKind.Set, "value"u8) && term.Execute(OperationKind.Get, []);
        }
        finally
        {
            term.End();
        }
    }

    private static ShardRecord Plan(ShardCopy copy)
    {
        CopyName previous = new(PreviousSilo, Guid.NewGuid());
        ShardRecord record = ShardRecord.Fresh(0, copy.Lineage, Guid.NewGuid()).WithPrimary(previous, 1, [copy.Name], Guid.NewGuid());
        PolledCopy receiver = new(copy.Name, CopyState.Complete, copy.Position, EpochSeen: 1, Reigns: false);
        PolledCopy[] polled = [receiver with { Name = previous, Surrendered = new SurrenderedReign(1, copy.Name) }, receiver];
        string[] silos = [PreviousSilo, copy.Name.Silo];
        return TakeoverPlan.Decide(record, polled, silos, silos).Adopt(record, Guid.NewGuid(), TimeSpan.Zero, isFlushed: false);
    }

    private T RoundTrip<T>(T message) => messages.Deserialize<T>(messages.SerializeToArray(message))!;
}
