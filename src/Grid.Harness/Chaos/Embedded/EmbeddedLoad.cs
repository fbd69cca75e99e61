using System.Globalization;
using Grid.Harness.Chaos.Load;
using Grid.Histories;

namespace Grid.Harness.Chaos.Embedded;

/// <summary>Makes the embedded applications read the keys of a round, and collects their reads for the round's history.</summary>
/// <remarks>All processes of a machine share the clock of the history.</remarks>
internal sealed class EmbeddedLoad : IDisposable
{
    private readonly string _folder;
    private readonly EmbeddedRound _round;
    private readonly List<HistoryOperation> _reads = [];
    private readonly HashSet<string> _unexpected = [];

    /// <summary>Starts the reads, if the run has embedded applications.</summary>
    public EmbeddedLoad(string keyspace, ChaosOptions options, HistoryClock clock)
    {
        _folder = FolderOf(options);
        _round = new EmbeddedRound(keyspace, options.Keys, clock.Origin, clock.OriginUnixMs);
        _round.Begin(_folder);
    }

    /// <summary>The reads that <see cref="Stop"/> has collected.</summary>
    public IReadOnlyList<HistoryOperation> Reads => _reads;

    /// <summary>The number of those reads that a replica has answered.</summary>
    public long ReplicaReads { get; private set; }

    /// <summary>The exceptions that the client's contract does not allow.</summary>
    public IEnumerable<string> Unexpected => _unexpected;

    /// <summary>Returns the directory that the run shares with its applications.</summary>
    public static string FolderOf(ChaosOptions options) => Path.GetFullPath(Path.Combine(ChaosCluster.DataOf(options), "embedded"));

    /// <summary>Stops the reads, and collects those that have completed. A read changes nothing, so a history can omit the others.</summary>
    public void Stop()
    {
        _round.End(_folder);
        foreach (string file in Directory.EnumerateFiles(_round.ReadsIn(_folder)))
            Collect(SharedFile.ReadCompleteLines(file));
    }

    public void Dispose() => _round.End(_folder);

    private void Collect(string[] lines)
    {
        if (lines.Length > 0)
            _reads.AddRange(HistoryText.Read(new StringReader(string.Join('\n', lines))).Operations);
        foreach (string line in lines)
        {
            if (line.StartsWith(EmbeddedReader.ReplicaPrefix, StringComparison.Ordinal))
                ReplicaReads += long.Parse(line[EmbeddedReader.ReplicaPrefix.Length..], CultureInfo.InvariantCulture);
            else if (line.StartsWith(EmbeddedReader.UnexpectedPrefix, StringComparison.Ordinal))
                _unexpected.Add(line[EmbeddedReader.UnexpectedPrefix.Length..]);
        }
    }
}
