using System.Text;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Core.Tests.Replication.Rigs;

/// <summary>A change in a form that tests can compare.</summary>
internal sealed record Reported(MutationKind Kind, string Key, ulong Version, string Value = "", EntryRemoval Removal = EntryRemoval.Deleted);

/// <summary>The reply to a poll for changes.</summary>
internal sealed record ChangeAnswer(ulong Next, long Lineage, bool Missed, IReadOnlyList<Reported> Changes);

/// <summary>A client that watches a keyspace by polling the current primary.</summary>
internal sealed class ChangeWatcher(ulong client = 99, string prefix = "", int entriesMax = 100)
{
    public ulong Next { get; set; }

    public long Lineage { get; set; }

    public OperationFlags Flags { get; init; }

    /// <summary>Polls, and advances the position if the reply is already available.</summary>
    public ChangeAnswer? Ask(PrimaryRig rig) => Read(Begin(rig));

    /// <summary>Starts a poll.</summary>
    public Ticket Begin(PrimaryRig rig) =>
        rig.Execute(Requests.Build([Op.Changes(Next, Lineage, prefix) with { EntriesMax = entriesMax, Flags = Flags }], client: client));

    /// <summary>Reads the reply and advances the position. Returns null if the poll is pending or was rejected.</summary>
    public ChangeAnswer? Read(Ticket ticket)
    {
        if (ticket.IsWaiting || ticket.Done.Status != BatchStatus.Ok)
            return null;
        ChangePageReader page = new(ticket.Done.Only.Bytes);
        List<Reported> changes = [];
        while (page.TryRead(out EntryChange change))
            changes.Add(new Reported(change.Kind, Encoding.UTF8.GetString(change.Key), change.Version, Encoding.UTF8.GetString(change.Value), change.Removal));
        (Next, Lineage) = (page.Next, page.Lineage);
        return new ChangeAnswer(page.Next, page.Lineage, page.Missed, changes);
    }
}
