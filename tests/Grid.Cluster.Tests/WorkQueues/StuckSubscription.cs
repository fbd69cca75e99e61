using System.Collections.Immutable;
using Grid.Client;
using Grid.DurableStreams.Storage;
using Orleans.Metadata;

namespace Grid.Cluster.Tests.WorkQueues;

/// <summary>Stores the data that a stopped application leaves behind, for tests of the operators' tools.</summary>
internal static class StuckSubscription
{
    /// <summary>A grain type that subscribes implicitly to another namespace.</summary>
    public const string DeletedType = "deleted";

    public const string Id = "00112233-4455-4677-8899-aabbccddeeff";

    /// <summary>Stores an explicit subscription to the stream scans/p1 that has failed once, and returns its ID.</summary>
    public static async Task<Guid> StoreAsync(IGrid grid, string provider, string error)
    {
        ProviderStore store = new(grid, provider, Durability.Replicated);
        await store.CheckPartitionsAsync(1, default);
        ImmutableDictionary<string, string> binding = ImmutableDictionary<string, string>.Empty.Add("pattern", "namespace:other");
        await store.GrainTypes.SetAsync(new GrainBindings(GrainType.Create(DeletedType), [binding]), default);
        PartitionStore partition = store.GetPartition(0);
        Subscription subscription = new(Guid.Parse(Id), StreamId.Create("scans", "p1"), GrainId.Create("parcel", "p1"));
        var position = EventPosition.At(await partition.Subscriptions.AddAsync(subscription, start: null));
        Checkpoint checkpoint = new()
        {
            Watermark = position.Entry,
            Cursors = [new StoredCursor(subscription, position, default)],
            Details = new() { Cursors = [new CursorDetails(Lag: 3, StreamBytes: 300, FailureHistory.None.AfterFailure(position, error))] },
        };
        await partition.TrySaveAsync(claim: 0, new CheckpointWrite(checkpoint, FullStreams.None, Trim: null), release: true, default);
        return subscription.Id;
    }

    /// <summary>Names the changes in the provider's log, in order.</summary>
    public static async Task<string> ReadChangesAsync(IGrid grid, string provider)
    {
        PartitionStore partition = new ProviderStore(grid, provider, Durability.Replicated).GetPartition(0);
        GridStreamEntry<byte[]>[] entries = await partition.WaitAndReadAsync(default, Durability.Replicated, default);
        return string.Join(' ', entries.Select(partition.Decode).Select(static entry => entry.Skip is null ? $"{entry.Kind}" : "Skip"));
    }
}
