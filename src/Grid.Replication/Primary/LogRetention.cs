using Grid.Replication.Log;
using Grid.Replication.Records;
using Grid.Storage;

namespace Grid.Replication.Primary;

/// <summary>
/// Decides how much of the primary's log to keep: the backlog, uncommitted mutations, and mutations not yet sent to syncing or online
/// links. Each has its own limit.
/// </summary>
/// <remarks>
/// A link outside the required set pins its unsent mutations up to a budget. After an overrun the silo's next attempt gets twice the
/// budget, so that a slow replica eventually catches up. Not thread-safe.
/// </remarks>
/// <param name="log">The log.</param>
/// <param name="links">The primary's links.</param>
internal sealed class LogRetention(MutationLog log, LinkTable links)
{
    /// <summary>The size of a backlog without readers. Keeping the chunk that is being filled avoids renting one on every tick.</summary>
    private const long UnreadBacklogBytes = PagePool.BlockBytes;

    private readonly Dictionary<string, long> _budgets = [];
    private readonly HashSet<string> _laggards = [];
    private readonly BacklogAge _age = new();
    private readonly ObsoleteBacklog _obsolete = new();

    public required PrimaryOptions Options { get; set; }

    /// <summary>The gates whose replies wait for the journal to take their mutations from the log.</summary>
    public DiskGate[] Gates { get; init; } = [];

    /// <summary>The silos whose replicas exceeded the maximum budget.</summary>
    public IReadOnlyCollection<string> Laggards => _laggards;

    /// <summary>The silos that have an individual budget.</summary>
    public IEnumerable<string> Known => _budgets.Keys;

    /// <summary>Whether the log exceeds the backlog size plus the allowance for uncommitted or pinned mutations.</summary>
    public bool IsCrowded => log.Bytes > CrowdedAbove;

    private long CrowdedAbove =>
        Math.Max(Options.BacklogBytesMax, Options.BacklogBudget.MaxCopyBytes) + Math.Min(Options.UncommittedBytesMax, Options.SyncPinBytes);

    /// <summary>Returns a size up to which the log can grow without becoming crowded or full.</summary>
    public long MaxBytes(long committed)
    {
        // Finding the size of the committed part takes a scan, which a small log does not need.
        long committedBytes = log.Bytes > Options.UncommittedBytesMax ? log.Bytes - log.BytesFrom(committed + 1) : 0;
        return Math.Min(CrowdedAbove, Options.UncommittedBytesMax + committedBytes);
    }

    /// <summary>Returns whether the limit on uncommitted bytes is exceeded. One mutation always fits in an empty log.</summary>
    public bool IsFull(long committed) =>
        log.Bytes > Options.UncommittedBytesMax && log.BytesFrom(committed + 1) > Options.UncommittedBytesMax;

    /// <summary>Drops the mutations that are no longer needed, and that exceed the backlog size or have no possible reader.</summary>
    public void Trim(long committed)
    {
        if (!links.IsEmpty)
            log.Readers.NotePosition(log.EndOffset);
        long needed = OldestNeeded(committed);
        long allowance = Options.BacklogBudget.AllowanceOf(log, Options.BacklogBytesMax);
        if (log.Bytes > allowance && log.Holds(log.Readers.NextBackedUp))
        {
            // One large value must not displace what a continuous backup is about to read.
            log.DropBefore(Math.Min(needed, log.Readers.NextBackedUp), allowance);
            allowance += log.Bytes > allowance ? LargestChunkFrom(log.Readers.NextBackedUp) : 0;
        }

        log.DropBefore(needed, allowance);
        log.DropBefore(Math.Min(needed, log.Readers.OldestWanted(log.FirstOffset)), UnreadBacklogBytes);
    }

    /// <summary>Trims the log, and also drops unneeded mutations that are older than the backlog's age limit.</summary>
    public void TrimByAge(long committed, long nowMs)
    {
        // Otherwise a shard without readers would keep a second copy of its last large value.
        if (links.IsEmpty && log.Readers.OldestWanted(log.FirstOffset) > log.EndOffset)
            log.EndLargeChunk();
        Trim(committed);
        long tooOld = _age.Note(nowMs, log.EndOffset, Options.BacklogMsMax);
        if (tooOld + 1 >= log.FirstOffset)
            log.Older = null;
        if (tooOld >= log.FirstOffset)
            log.DropBefore(Math.Min(OldestNeeded(committed), tooOld + 1), bytesKept: 0);
    }

    /// <summary>Drops the unneeded mutations that precede the removal of most data, unless the backlog has no age limit.</summary>
    public void TrimObsolete(ShardStore store, long committed, long nowMs)
    {
        if (Options.BacklogMsMax > 0 && _obsolete.Note(nowMs, log, store, committed) is var last && last >= log.FirstOffset)
            log.DropBefore(Math.Min(OldestNeeded(committed), last + 1), bytesKept: 0);
    }

    /// <summary>Returns the number of log bytes that a silo's link may pin.</summary>
    public long BudgetOf(string silo) => _budgets.GetValueOrDefault(silo, Options.SyncPinBytes);

    /// <summary>Returns the links outside the required set that exceed their budget, or null in the usual case that none does.</summary>
    public List<PinOverrun>? FindOverruns(CopyName[] required)
    {
        List<PinOverrun>? over = null;
        foreach (PrimaryLink link in links)
        {
            if (!link.Pins || required.Contains(link.Copy))
                continue;
            long budget = BudgetOf(link.Silo);
            long pinned = log.BytesFrom(link.NextOffset);
            if (pinned > budget)
                (over ??= []).Add(new PinOverrun(link, pinned, budget));
        }

        return over;
    }

    /// <summary>Returns a link whose next mutation was lost with the archive, or null.</summary>
    public PrimaryLink? FindLinkBeforeLog()
    {
        foreach (PrimaryLink link in links)
        {
            if (link.Pins && link.NextOffset < log.FirstOffset)
                return link;
        }

        return null;
    }

    /// <summary>Raises a silo's budget for its next attempt.</summary>
    /// <returns>The new budget, and whether the silo exceeded the maximum budget for the first time.</returns>
    public (long Next, bool IsNewLaggard) Raise(in PinOverrun overrun)
    {
        long next = Math.Min(2 * overrun.Budget, Math.Max(overrun.Budget, Options.SyncPinBytesMax));
        _budgets[overrun.Link.Silo] = next;
        return (next, next == overrun.Budget && _laggards.Add(overrun.Link.Silo));
    }

    /// <summary>Resets a silo's budget after its replica joins the in-sync set or the silo leaves.</summary>
    public void Forget(string silo)
    {
        _budgets.Remove(silo);
        _laggards.Remove(silo);
    }

    private long LargestChunkFrom(long offset)
    {
        long largest = 0;
        while (log.Holds(offset))
        {
            LogChunk chunk = log.Find(offset);
            largest = Math.Max(largest, chunk.Used);
            offset = chunk.LastOffset + 1;
        }

        return largest;
    }

    private long OldestNeeded(long committed)
    {
        long needed = committed + 1;
        foreach (DiskGate gate in Gates)
            needed = Math.Min(needed, gate.OldestNeeded);
        foreach (PrimaryLink link in links)
        {
            if (link.Pins)
                needed = Math.Min(needed, link.NextOffset);
        }

        return needed;
    }
}

/// <summary>A link that pins more of the log than its budget allows.</summary>
/// <param name="Link">The link.</param>
/// <param name="Pinned">The pinned bytes.</param>
/// <param name="Budget">The link's budget in bytes.</param>
internal readonly record struct PinOverrun(PrimaryLink Link, long Pinned, long Budget);
