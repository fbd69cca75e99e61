using System.ComponentModel;
using System.Diagnostics.CodeAnalysis;
using Grid.Client;
using Grid.Client.Serialization.Codecs;
using Orleans.Serialization.Buffers;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Serializers;

// A library that was compiled against Grid 0.8.0 or earlier refers to these classes by the names that Orleans' generator gave them.
// The position of a field is its ID, so add new fields only at the end.
#pragma warning disable CA1707, CS1591
namespace OrleansCodeGen.Grid.Client;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_KeyspaceSettings() : RecordCodec<KeyspaceSettings>(
    Field<long?>(nameof(KeyspaceSettings.EntriesMax)),
    Field<long?>(nameof(KeyspaceSettings.BytesMax)),
    Field<KeyspaceEviction>(nameof(KeyspaceSettings.Eviction)),
    Field<TimeSpan?>(nameof(KeyspaceSettings.TimeToLive)),
    Field<ulong?>(nameof(KeyspaceSettings.Version)),
    Field<TimeSpan?>(nameof(KeyspaceSettings.IdleTime)),
    Field<bool?>(nameof(KeyspaceSettings.SingleShard)),
    Field<string>(nameof(KeyspaceSettings.PrefixRuleText)),
    Field<bool?>(nameof(KeyspaceSettings.HasBackingStore)),
    Field<bool>(nameof(KeyspaceSettings.LeasedCache)));

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_BackingStoreStatus() : RecordCodec<BackingStoreStatus>(
    Field<string>(nameof(BackingStoreStatus.Keyspace)),
    Field<long>(nameof(BackingStoreStatus.UnsavedEntries)),
    Field<TimeSpan>(nameof(BackingStoreStatus.OldestUnsavedAge)),
    Field<long>(nameof(BackingStoreStatus.SetAsideEntries)),
    Field<bool>(nameof(BackingStoreStatus.IsFailing)),
    Field<int>(nameof(BackingStoreStatus.FullShards)),
    Field<string>(nameof(BackingStoreStatus.LastError)),
    Field<DateTimeOffset?>(nameof(BackingStoreStatus.LastErrorAt)),
    Field<string>(nameof(BackingStoreStatus.Problem)),
    Field<bool>(nameof(BackingStoreStatus.IsPreloading)),
    Field<long>(nameof(BackingStoreStatus.PreloadedKeys)),
    Field<BackingStoreMode>(nameof(BackingStoreStatus.Mode)),
    Field<int>(nameof(BackingStoreStatus.MaxUnsavedEntriesPerShard)),
    Field<string>(nameof(BackingStoreStatus.Refusal)));

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridFailure() : RecordCodec<GridFailure>(
    Field<int>(nameof(GridFailure.Index)),
    Field<Exception>(nameof(GridFailure.Error)));

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Copier_GridFailure : IDeepCopier<GridFailure>
{
    /// <summary>A failure is immutable, and Orleans shares the exceptions in members.</summary>
    [return: NotNullIfNotNull(nameof(input))]
    public GridFailure? DeepCopy(GridFailure? input, CopyContext context) => input;
}

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridException() : ExceptionCodec<GridException, Exception>(
    Field<int?>(nameof(GridException.Shard)),
    Field<string>(nameof(GridException.Keyspace))), IBaseCodec<GridException>
{
    private protected override void WriteBase<TBufferWriter>(ref Writer<TBufferWriter> writer, GridException value)
    {
        CodecProvider codecs = writer.Session.CodecProvider;
        codecs.GetBaseCodec<Exception>().Serialize(ref writer, ExceptionStandIn.ForBaseOf(value, codecs));
    }
}

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridTimeoutException() : ExceptionCodec<GridTimeoutException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridIndeterminateException() : ExceptionCodec<GridIndeterminateException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridNotEnoughReplicasException() : ExceptionCodec<GridNotEnoughReplicasException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridNotPersistedException() : ExceptionCodec<GridNotPersistedException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridUnavailableException() : ExceptionCodec<GridUnavailableException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridOverloadedException() : ExceptionCodec<GridOverloadedException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridAccessDeniedException() : ExceptionCodec<GridAccessDeniedException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridConflictException() : ExceptionCodec<GridConflictException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridCounterException() : ExceptionCodec<GridCounterException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridSerializationException() : ExceptionCodec<GridSerializationException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridManyException() : ExceptionCodec<GridManyException, GridException>(
    Field<IReadOnlyList<GridFailure>>(nameof(GridManyException.Failures)));

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridWrongTypeException() : ExceptionCodec<GridWrongTypeException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridCrossShardException() : ExceptionCodec<GridCrossShardException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridCommandException() : ExceptionCodec<GridCommandException, GridException>(
    Field<string>(nameof(GridCommandException.Code)));

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridDuplicateException() : ExceptionCodec<GridDuplicateException, GridException>(
    Field<string>(nameof(GridDuplicateException.Index)),
    Field<IReadOnlyList<IReadOnlyList<byte[]>>>(nameof(GridDuplicateException.Duplicates)));

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridProcedureException() : ExceptionCodec<GridProcedureException, GridException>;

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class Codec_GridProcedureNotFoundException() : ExceptionCodec<GridProcedureNotFoundException, GridException>;
