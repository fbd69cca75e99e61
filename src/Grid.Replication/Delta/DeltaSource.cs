using Grid.Replication.Comparison;
using Grid.Storage.Snapshots;

namespace Grid.Replication.Delta;

/// <summary>The side of a comparison that has the current data. It answers the questions of a <see cref="DeltaComparison"/>.</summary>
/// <remarks>It keeps no state between requests, so they can be repeated, reordered or answered concurrently.</remarks>
/// <param name="snapshot">The data. The caller disposes it.</param>
/// <param name="packState">Encodes the state that a copy has besides its entries. It is called once, without the store's lock.</param>
/// <param name="sharedVersion">
/// The version up to which the other side has the same history. Newer entries are sent without being asked for. A wrong value costs
/// traffic, but does not change the result.
/// </param>
/// <param name="hasher">The hash functions, which the other side must also use.</param>
/// <param name="options">The settings.</param>
internal sealed class DeltaSource(
    RandomAccessSnapshot snapshot, Func<IReadOnlyList<byte[]>> packState, ulong sharedVersion, EntryHasher hasher, DeltaOptions options)
{
    private readonly Lazy<IReadOnlyList<byte[]>> _state = new(packState);

    public RandomAccessSnapshot Snapshot => snapshot;

    public ulong SharedVersion => sharedVersion;

    public EntryHasher Hasher => hasher;

    public DeltaOptions Options => options;

    /// <summary>Starts a response. This needs no lock.</summary>
    public DeltaResponse BeginResponse(ReadOnlySpan<byte> request) => new(this, _state.Value, request.ToArray());
}
