using Grid.Client.Serialization.Codecs;
using Orleans.Serialization.Cloning;
using Orleans.Serialization.Configuration;
using OrleansCodeGen.Grid.Client;

[assembly: TypeManifestProvider(typeof(CoreTypeManifest))]

namespace Grid.Client.Serialization.Codecs;

/// <summary>Registers the types of Grid.Client.Core that grain calls carry, because that assembly has no Orleans attributes.</summary>
internal sealed class CoreTypeManifest : TypeManifestProviderBase
{
    protected override void ConfigureInner(TypeManifestOptions options)
    {
        Add<KeyspaceSettings, Codec_KeyspaceSettings, ShallowCopier<KeyspaceSettings>>(options);
        Add<BackingStoreStatus, Codec_BackingStoreStatus, ShallowCopier<BackingStoreStatus>>(options);
        Add<GridFailure, Codec_GridFailure, Copier_GridFailure>(options);
        AddException<GridException, Exception, Codec_GridException>(options);
        AddException<GridTimeoutException, GridException, Codec_GridTimeoutException>(options);
        AddException<GridIndeterminateException, GridException, Codec_GridIndeterminateException>(options);
        AddException<GridNotEnoughReplicasException, GridException, Codec_GridNotEnoughReplicasException>(options);
        AddException<GridNotPersistedException, GridException, Codec_GridNotPersistedException>(options);
        AddException<GridUnavailableException, GridException, Codec_GridUnavailableException>(options);
        AddException<GridOverloadedException, GridException, Codec_GridOverloadedException>(options);
        AddException<GridAccessDeniedException, GridException, Codec_GridAccessDeniedException>(options);
        AddException<GridConflictException, GridException, Codec_GridConflictException>(options);
        AddException<GridCounterException, GridException, Codec_GridCounterException>(options);
        AddException<GridSerializationException, GridException, Codec_GridSerializationException>(options);
        AddException<GridManyException, GridException, Codec_GridManyException>(options);
        AddException<GridWrongTypeException, GridException, Codec_GridWrongTypeException>(options);
        AddException<GridCrossShardException, GridException, Codec_GridCrossShardException>(options);
        AddException<GridCommandException, GridException, Codec_GridCommandException>(options);
        AddException<GridDuplicateException, GridException, Codec_GridDuplicateException>(options);
        AddException<GridProcedureException, GridException, Codec_GridProcedureException>(options);
        AddException<GridProcedureNotFoundException, GridException, Codec_GridProcedureNotFoundException>(options);
    }

    private static void AddException<T, TBase, TCodec>(TypeManifestOptions options)
        where T : class, TBase
        where TBase : Exception
        where TCodec : ExceptionCodec<T, TBase>, new() => Add<T, TCodec, ExceptionCopier<T, TBase, TCodec>>(options);

    private static void Add<T, TCodec, TCopier>(TypeManifestOptions options)
        where T : class
        where TCodec : ObjectCodec<T>
        where TCopier : IDeepCopier<T>
    {
        options.AddSerializer(typeof(TCodec));
        options.AddCopier(typeof(TCopier));
        options.WellKnownTypeAliases[$"Grid.{typeof(T).Name}"] = typeof(T);
    }
}
