using System.Diagnostics;
using System.Globalization;
using Grid.Harness.Chaos.Load;
using Grid.Histories;

namespace Grid.Harness.Chaos.Embedded;

/// <summary>Makes the embedded applications read the keys of a round, and collects their reads for the round's history.</summary>
/// <remarks>All processes of a machine share the clock of the history.</remarks>
internal sealed class EmbeddedLoad : IDisposable
{
    private static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(200);

    private readonly string _folder;
    private readonly int _applications;
    private readonly EmbeddedRound _round;
    private readonly List<HistoryOperation> _reads = [];
    private readonly HashSet<string> _unexpected = [];

    /// <summary>Starts the reads, if the run has embedded applications.</summary>
    public EmbeddedLoad(string keyspace, ChaosOptions options, HistoryClock clock)
    {
        _folder = FolderOf(options);
        _applications = options.IsEmbedded ? options.Silos : 0;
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

    /// <summary>Waits, with a timeout, until replicas answer in every application, so that the first fault hits leases.</summary>
    public async Task UntilReplicasAnswerAsync(CancellationToken cancellation)
    {
        long began = Stopwatch.GetTimestamp();
        while (CountServed() < _applications && Stopwatch.GetElapsedTime(began) < StartTimeout)
            await Task.Delay(PollInterval, cancellation);

        int CountServed() => ReadFiles().Count(static lines => CountReplicaReads(lines) > 0);
    }

    /// <summary>Stops the reads, and collects the completed ones. A read changes nothing, so a history can omit the others.</summary>
    public void Stop()
    {
        _round.End(_folder);
        foreach (string[] lines in ReadFiles().Where(static lines => lines.Length > 0))
        {
            _reads.AddRange(HistoryText.Read(new StringReader(string.Join('\n', lines))).Operations);
            _unexpected.UnionWith(After(EmbeddedReader.UnexpectedPrefix, lines));
            ReplicaReads += CountReplicaReads(lines);
        }
    }

    public void Dispose() => _round.End(_folder);

    private static long CountReplicaReads(string[] lines) =>
        After(EmbeddedReader.ReplicaPrefix, lines).Sum(static count => long.Parse(count, CultureInfo.InvariantCulture));

    private static IEnumerable<string> After(string prefix, string[] lines) =>
        lines.Where(line => line.StartsWith(prefix, StringComparison.Ordinal)).Select(line => line[prefix.Length..]);

    private IEnumerable<string[]> ReadFiles() => Directory.EnumerateFiles(_round.ReadsIn(_folder)).Select(SharedFile.ReadCompleteLines);
}
