using Grid.Formats.Commands;
using Grid.Storage;
using Grid.Storage.Retention;

namespace Grid.Commands.Transactions;

/// <summary>What a client reports about its callers that wait for the elements of a key.</summary>
/// <param name="Owner">Identifies the client's line.</param>
/// <param name="Asker">The time at which the caller that asks began to wait, or 0 if the client only reports.</param>
/// <param name="Other">The same for the oldest of the other callers, or 0 if there is none.</param>
/// <param name="Callers">The number of callers.</param>
internal readonly record struct LineReport(long Owner, long Asker, long Other, long Callers);

/// <summary>Decides which client's caller gets the next element of a key: the one that has waited longest.</summary>
/// <remarks>
/// This is a bounded cache on the primary, and it affects only the order in which callers make their attempts. Each client keeps its own
/// callers in order, and reports again whenever the key changes.
/// </remarks>
internal sealed class WaitingLines(ShardStore store)
{
    /// <summary>How long a client that has failed, or whose attempts fail, can hold up the others.</summary>
    public const int GraceMs = 250;

    /// <summary>Taking turns costs a notification for each element, so it ends if the consumers fall this far behind.</summary>
    public const int MinBacklog = 32;

    private const int GenerationLines = 1 << 15;
    private const int LineBytes = 88;
    private const int PlaceBytes = 80;
    private const int MaxPlacesPerLine = 1024;

    private readonly GenerationalCache<(string Keyspace, ulong Line), List<Place>> _lines =
        new(store, store.Memory.Retained.Waiters, GenerationLines) { SizeOf = static places => LineBytes + (places.Count * PlaceBytes) };

    /// <summary>Records a client's report, and returns whether it is the turn of its caller.</summary>
    /// <param name="line">The keyspace, and the hash of the key and of what the callers take from it.</param>
    /// <param name="report">The report.</param>
    /// <param name="elements">The number of elements that the callers can take.</param>
    /// <param name="version">The version of the key.</param>
    /// <param name="nowMs">The current time.</param>
    public Turn Ask((string Keyspace, ulong Line) line, LineReport report, long elements, ulong version, long nowMs)
    {
        if (!_lines.Remove(line, out List<Place>? places))
            places = [];
        Place? previous = places.Find(place => place.Report.Owner == report.Owner);
        places.RemoveAll(place => place == previous || place.SinceAt(version) == 0 || (elements > 0 && nowMs - place.DueAtMs >= GraceMs));

        Turn turn = Decide(places, report, elements, version, nowMs);
        Place own = new(report, turn == Turn.Now ? version : 0);
        if (elements > 0 && previous?.SinceAt(version) == own.SinceAt(version))
            own.DueAtMs = previous.DueAtMs;
        if (turn != Turn.Backlog && own.SinceAt(version) != 0 && places.Count < MaxPlacesPerLine)
            places.Add(own);
        Keep(line, places);
        return turn;
    }

    private static Turn Decide(List<Place> others, LineReport report, long elements, ulong version, long nowMs)
    {
        if (elements == 0)
            others.ForEach(static place => place.DueAtMs = null);
        if (elements == 0 || report.Asker == 0)
            return Turn.Empty;
        if (elements >= Math.Max(MinBacklog, report.Callers + others.Sum(static place => place.Report.Callers)))
            return Turn.Backlog;
        List<Place> older = others.FindAll(place => place.SinceAt(version) < report.Asker);
        older.ForEach(place => place.DueAtMs ??= nowMs);
        return older.Count > 0 ? Turn.Later : Turn.Now;
    }

    private void Keep((string, ulong) line, List<Place> places)
    {
        if (places.Count == 0)
            return;
        _lines.MakeRoom();
        _lines.Set(line, places);
    }

    /// <param name="report">The client's last report.</param>
    /// <param name="turnVersion">The version of the key when the asker got its turn, or 0. It counts as served when the key changes.</param>
    private sealed class Place(LineReport report, ulong turnVersion)
    {
        public LineReport Report => report;

        /// <summary>The time from which another client has had to leave an element to this one, or null.</summary>
        public long? DueAtMs { get; set; }

        /// <summary>Returns the time at which the oldest caller began to wait, or 0 if none is left.</summary>
        public long SinceAt(ulong version) =>
            report.Asker == 0 || (turnVersion != 0 && turnVersion != version) ? report.Other
            : report.Other == 0 ? report.Asker
            : Math.Min(report.Asker, report.Other);
    }
}
