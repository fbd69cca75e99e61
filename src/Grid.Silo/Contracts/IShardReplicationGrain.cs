using Grid.Formats.Mutations;
using Grid.Formats.Operations;
using Grid.Replication.Links;
using Grid.Replication.Records;
using Grid.Storage;
using Orleans.Concurrency;

namespace Grid.Silo.Contracts;

/// <summary>The calls that replicas and other silos make to a shard's primary. The grain key is the shard number.</summary>
[Alias("Grid.IShardReplicationGrain")]
internal interface IShardReplicationGrain : IGrainWithIntegerKey
{
    /// <summary>Attaches a replica.</summary>
    [Alias("Attach")]
    [AlwaysInterleave]
    ValueTask<AttachAnswer> AttachAsync(AttachCall call);

    /// <summary>Reports a replica's log position. Acknowledgements are cumulative, so losing one is harmless.</summary>
    [Alias("Acknowledge")]
    [AlwaysInterleave, OneWay]
    Task AcknowledgeAsync(AcknowledgeCall call);

    /// <summary>Delivers a transaction's message from another shard. Losing one is harmless.</summary>
    [Alias("Receive")]
    [AlwaysInterleave]
    ValueTask ReceiveAsync([Immutable] byte[] message);

    /// <summary>Answers a request of the delta sync on a replica's link. Returns no bytes if the link has no delta sync anymore.</summary>
    [Alias("Compare")]
    [AlwaysInterleave]
    ValueTask<byte[]> CompareAsync(string silo, long attach, [Immutable] byte[] request);

    /// <summary>Ensures that the shard has a primary. Returns null if it does, and otherwise the reason.</summary>
    [Alias("Ensure")]
    [AlwaysInterleave]
    ValueTask<string?> EnsureAsync();

    /// <summary>
    /// Sets the silos on which the shard's replicas should be. The primary adds replicas first, and drops the others once enough are in
    /// sync.
    /// </summary>
    /// <param name="silos">The silos.</param>
    /// <param name="byOperator">Whether an operator made the request, which overrides the rebalancer for 30 seconds.</param>
    /// <returns>Null on success; otherwise, the reason for the failure.</returns>
    [Alias("Want")]
    [AlwaysInterleave]
    ValueTask<string?> WantAsync(string[] silos, bool byOperator);

    /// <summary>Pins the primary to its current silo for this term, or releases it to the rebalancer.</summary>
    /// <param name="silo">The silo, or null to release the primary.</param>
    /// <returns>Null on success; otherwise, the reason for the failure.</returns>
    [Alias("Pin")]
    [AlwaysInterleave]
    ValueTask<string?> PinAsync(string? silo);

    /// <summary>
    /// Hands the shard over to the in-sync replica on a silo. This takes tens of milliseconds and causes no client errors.
    /// </summary>
    /// <returns>Null if the primary has surrendered or is already on that silo; otherwise, the reason why the shard was not moved. The new
    /// primary starts serving shortly afterward (<see cref="EnsureAsync"/>).</returns>
    [Alias("HandOver")]
    [AlwaysInterleave]
    ValueTask<string?> HandOverAsync(string silo);
}

/// <summary>
/// The results of <see cref="IShardReplicationGrain.HandOverAsync"/> that callers compare against. The text is part of the protocol between
/// versions and must not change.
/// </summary>
internal static class HandOverAnswers
{
    /// <summary>Another handover is in progress, which is not a failure of the receiver.</summary>
    public static string Busy(int shard) => $"Shard {shard} is being handed over already.";
}

/// <summary>The replica of one shard on one silo. The grain key is <c>SHARD/SILO</c>.</summary>
[Alias("Grid.IReplicaGrain")]
internal interface IReplicaGrain : IGrainWithStringKey
{
    /// <summary>
    /// Asks the replica to attach to the primary of <paramref name="epoch"/>, even if it considers the link <paramref name="endedAttach"/>
    /// to be open. <paramref name="primarySilo"/> is null from callers other than the primary. The silo ignores the request if it lacks the
    /// memory for <paramref name="need"/>, and the primary repeats it.
    /// </summary>
    [Alias("Follow")]
    [AlwaysInterleave]
    Task FollowAsync(long epoch, long endedAttach, string? primarySilo = null, SyncNeed? need = null);

    /// <summary>Reports that the rebalancer has no use for the silo's spare copy, which is deleted once its primary confirms that.</summary>
    [Alias("ReleaseSpare")]
    [AlwaysInterleave, OneWay]
    Task ReleaseSpareAsync();
}

/// <summary>The wire form of <see cref="AttachRequest"/>.</summary>
[GenerateSerializer, Immutable, Alias("Grid.AttachCall")]
internal sealed record AttachCall
{
    [Id(0)] public int Shard { get; init; }
    [Id(1)] public string Silo { get; init; } = "";
    [Id(2)] public Guid CopyId { get; init; }
    [Id(3)] public Guid NextCopyId { get; init; }
    [Id(4)] public long Attach { get; init; }
    [Id(5)] public int Capabilities { get; init; }
    [Id(6)] public bool Complete { get; init; }
    [Id(7)] public long LogEnd { get; init; }
    [Id(8)] public long Applied { get; init; }
    [Id(9)] public long[] History { get; init; } = [];
    [Id(10)] public Guid Lineage { get; init; }
    [Id(11)] public long EpochSeen { get; init; }

    /// <summary>The replica's span as a W3C traceparent, or null if it is not recorded.</summary>
    [Id(12)] public string? TraceParent { get; init; }

    /// <inheritdoc cref="AttachRequest.KeptBytesMax"/>
    [Id(13)] public long KeptBytesMax { get; init; }

    [Id(14)] public long FailedSnapshot { get; init; }

    /// <summary>Whether command items may use the shared link. False if a setting or a subscriber requires the command stream.</summary>
    [Id(15)] public bool TakesPairCalls { get; init; }

    /// <summary>The highest format level that the replica supports. A primary sends nothing to a replica with a lower one.</summary>
    [Id(16)] public int SupportedFormatLevel { get; init; }

    /// <inheritdoc cref="AttachRequest.AcceptsDelta"/>
    [Id(17)] public bool AcceptsDelta { get; init; }

    /// <summary>The zone of the replica's silo, whose facts can arrive later than this call.</summary>
    [Id(18)] public string Zone { get; init; } = "";

    /// <inheritdoc cref="AttachRequest.MaxWaitMs"/>
    [Id(19)] public int MaxWaitMs { get; init; }

    public static AttachCall From(AttachRequest request, string? traceParent) => new()
    {
        SupportedFormatLevel = FormatLevels.Current,
        TraceParent = traceParent,
        Shard = request.Shard,
        Silo = request.Copy.Silo,
        CopyId = request.Copy.CopyId,
        NextCopyId = request.NextCopyId,
        Attach = request.Attach,
        Capabilities = (int)request.Capabilities,
        Complete = request.Complete,
        LogEnd = request.LogEnd,
        Applied = request.Applied,
        History = [.. request.History.SelectMany(start => new[] { start.Epoch, start.FirstOffset })],
        Lineage = request.Lineage,
        EpochSeen = request.EpochSeen,
        KeptBytesMax = request.KeptBytesMax,
        FailedSnapshot = request.FailedSnapshot,
        AcceptsDelta = request.AcceptsDelta,
        MaxWaitMs = request.MaxWaitMs,
    };

    public AttachRequest ToRequest() => new()
    {
        Shard = Shard,
        Copy = new CopyName(Silo, CopyId),
        NextCopyId = NextCopyId,
        Attach = Attach,
        Capabilities = (ReplicaCapabilities)Capabilities,
        Complete = Complete,
        LogEnd = LogEnd,
        Applied = Applied,
        History = [.. History.Chunk(2).Select(pair => new EpochStart(pair[0], pair[1]))],
        Lineage = Lineage,
        EpochSeen = EpochSeen,
        KeptBytesMax = KeptBytesMax,
        FailedSnapshot = FailedSnapshot,
        AcceptsDelta = AcceptsDelta,
        MaxWaitMs = MaxWaitMs,
    };
}

/// <summary>The wire form of <see cref="Acknowledgement"/>.</summary>
[GenerateSerializer, Immutable, Alias("Grid.AcknowledgeCall")]
internal readonly record struct AcknowledgeCall(
    [property: Id(0)] int Shard,
    [property: Id(1)] string Silo,
    [property: Id(2)] Guid CopyId,
    [property: Id(3)] long Epoch,
    [property: Id(4)] long Attach,
    [property: Id(5)] long Offset,
    [property: Id(6)] long Applied,
    [property: Id(7)] long Kept,
    [property: Id(8)] long SentAtMs)
{
    /// <summary><see cref="Acknowledgement.Persisted"/> plus one, so 0 means that the copy is not on disk.</summary>
    [Id(9)] public long PersistedBefore { get; init; }

    /// <inheritdoc cref="Acknowledgement.Memory"/>
    [Id(10)] public int Memory { get; init; }

    /// <inheritdoc cref="Acknowledgement.WantsReadLease"/>
    [Id(11)] public bool WantsReadLease { get; init; }

    /// <inheritdoc cref="Acknowledgement.Reads"/>
    [Id(12)] public byte[]? Reads { get; init; }

    public static AcknowledgeCall From(in Acknowledgement a) =>
        new(a.Shard, a.Copy.Silo, a.Copy.CopyId, a.Epoch, a.Attach, a.Offset, a.Applied, a.Kept, a.SentAtMs)
        {
            PersistedBefore = a.Persisted + 1,
            Memory = (int)a.Memory,
            WantsReadLease = a.WantsReadLease,
            Reads = a.Reads,
        };

    public Acknowledgement ToAcknowledgement() => new(Shard, new CopyName(Silo, CopyId), Epoch, Attach, Offset, Applied, Kept, SentAtMs)
    {
        Persisted = PersistedBefore - 1,
        Memory = (MemoryPressure)Memory,
        WantsReadLease = WantsReadLease,
        Reads = Reads,
    };
}
