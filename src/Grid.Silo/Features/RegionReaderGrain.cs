using Grid.Regions;
using Grid.Security;
using Grid.Silo.Contracts;
using Grid.Silo.Features;
using Grid.Silo.Operators;
using Grid.Silo.Shards;
using Orleans.Placement;

namespace Grid.Silo.Regions;

/// <inheritdoc cref="IRegionReaderGrain"/>
[SiloBoundPlacement, Immovable, GrainType("grid-region-reader")]
internal sealed class RegionReaderGrain(IServiceProvider silo, CallGate gate)
    : CopyReaderGrain, IRegionReaderGrain, IIncomingGrainCallFilter
{
    private RangeReader? _reader;

    private RangeReader Reader => _reader ??= OptionalFeatures.Regions(silo).CreateReader(Shard);

    public Task Invoke(IIncomingGrainCallContext context)
    {
        NoteUse();
        return gate.CheckAsync(context, ContractOf(context, typeof(IRegionReaderGrain)));
    }

    public Task<OpenedSnapshot> OpenSnapshotAsync(string[] keyspaces, ulong salt) => Reader.OpenSnapshotAsync(keyspaces, salt);

    public Task<ulong[]> DigestRangesAsync(PageCall page) => Reader.DigestRangesAsync(page);

    public Task<(byte[] Key, ulong Version, ulong Fingerprint)[]> ListRangesAsync(PageCall page, bool[] selected) =>
        Reader.ListRangesAsync(page, selected);

    public Task<ContentPiece> SendRangesAsync(PageCall page, bool[] selected, ulong[] known) =>
        Reader.SendRangesAsync(page, selected, known);

    public Task<ContentPiece> NextRangesAsync() => Reader.NextRangesAsync();

    protected override Task CheckAsync()
    {
        _reader?.Check();
        return Task.CompletedTask;
    }

    protected override ValueTask EndAsync()
    {
        _reader?.Dispose();
        _reader = null;
        return default;
    }
}
