using Grid.Replication.Time;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>Generates sequential IDs, so that transcripts are the same in every run. Fractions come from a seed.</summary>
internal sealed class CountedEntropy(ulong seed) : IEntropy
{
    private readonly SimRandom _random = new(seed);
    private long _id;
    private int _guid;

    public long NextId() => ++_id;

    public Guid NextGuid() => new(++_guid, 0, 0, new byte[8]);

    public double NextFraction() => _random.NextFraction();
}
