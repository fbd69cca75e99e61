using System.Globalization;
using System.Text;
using Grid.Formats.Binary;
using Grid.Formats.Collections;
using Grid.Formats.Mutations;
using Grid.Tests.Simulation.Port;

namespace Grid.Tests.Simulation;

/// <content>Models the compound mutations of commands. The value of a list is its elements, separated by spaces.</content>
internal sealed partial class PathModel
{
    /// <summary>The elements that were popped and not put back.</summary>
    private readonly HashSet<string> _popped = [];

    /// <summary>
    /// For each element that was removed from a list of the Redis port, the client that removed it last. It is null if the command ran at
    /// another shard.
    /// </summary>
    public Dictionary<string, ulong?> Removers { get; } = [];

    /// <summary>Checks that money is conserved at every offset, and that each element is pushed once and is the reply to its one pop.</summary>
    private string? ApplyCompound(TrueMutation mutation)
    {
        for (SpanReader changes = new(Mutation.Read(mutation.Bytes).Changes); changes.Remaining > 0;)
        {
            KeyChange change = KeyChange.Read(ref changes);
            (int Keyspace, string Key) entry = (change.Keyspace, Encoding.Latin1.GetString(change.Key));
            _touchedAt[(_names[entry.Keyspace], entry.Key)] = mutation.At.Offset;
            string? wrong = change.Kind switch
            {
                KeyChangeKind.Set => ApplySet(entry, change, mutation),
                _ when _names[entry.Keyspace] == SimCommands.Queues => ApplyToQueue(entry, change, mutation),
                _ when _names[entry.Keyspace] == SimPort.Keyspace => ApplyListChange(entry, change, mutation),
                KeyChangeKind.Delete => ApplyDelete(entry, mutation),
                _ => ApplyAppends(entry, change, mutation),
            };
            if (wrong is not null)
                return wrong;
        }

        long total = _entries.Where(entry => _names[entry.Key.Item1] == SimCommands.Bank).Sum(static entry => long.Parse(entry.Value.Value, CultureInfo.InvariantCulture));
        return total == 0 ? null : $"the accounts add up to {total} at {mutation.At}";
    }

    private string? ApplySet((int Keyspace, string Key) entry, in KeyChange change, TrueMutation mutation)
    {
        string value = Encoding.Latin1.GetString(change.Body);
        _entries[entry] = (value, mutation.Version, change.ExpiryUnixMs);
        Times?.Note(_names[entry.Keyspace], mutation with { Kind = MutationKind.Set, Key = entry.Key, ExpiryUnixMs = change.ExpiryUnixMs });
        return NoteWrite(entry.Keyspace, entry.Key, value, mutation);
    }

    private string? ApplyDelete((int Keyspace, string Key) entry, TrueMutation mutation)
    {
        Times?.Note(_names[entry.Keyspace], mutation with { Kind = MutationKind.Delete, Key = entry.Key });
        return _entries.Remove(entry) ? null : $"{mutation.At} deletes a missing key";
    }

    private string? ApplyAppends((int Keyspace, string Key) entry, in KeyChange change, TrueMutation mutation)
    {
        List<string> list = _entries.TryGetValue(entry, out (string Value, ulong, long) old) && change.Kind == KeyChangeKind.Edit ? [.. old.Value.Split(' ')] : [];
        for (SpanReader edits = new(change.Body); edits.Remaining > 0;)
        {
            ItemEdit edit = ItemEdit.Read(ref edits);
            if (edit.Kind != ItemEditKind.Insert || edit.Rank != list.Count)
                return $"{mutation.At} does not append to {entry.Key}, which has {list.Count} elements";
            list.Add(Encoding.UTF8.GetString(edit.Item.Value));
        }

        _entries[entry] = (string.Join(' ', list), mutation.Version, 0);
        Times?.Note(_names[entry.Keyspace], mutation with { Kind = MutationKind.Set, Key = entry.Key, ExpiryUnixMs = 0 });
        return null;
    }

    private string? ApplyListChange((int Keyspace, string Key) entry, in KeyChange change, TrueMutation mutation)
    {
        List<string> list = _entries.Remove(entry, out (string Value, ulong, long) old) ? [.. old.Value.Split(' ')] : [];
        if (change.Kind != KeyChangeKind.Edit)
            Remove(0, list.Count);
        for (SpanReader edits = new(change.Body); edits.Remaining > 0;)
        {
            ItemEdit edit = ItemEdit.Read(ref edits);
            if (edit.Kind == ItemEditKind.Insert)
                list.Insert((int)edit.Rank, Encoding.UTF8.GetString(edit.Item.Value));
            else if (edit.Kind == ItemEditKind.Remove)
                Remove((int)edit.Rank, (int)edit.Count);
            else
                return $"{mutation.At} replaces an element of {entry.Key}";
        }

        if (list.Count > 0)
            _entries[entry] = (string.Join(' ', list), mutation.Version, 0);
        return null;

        void Remove(int rank, int count)
        {
            foreach (string element in list.GetRange(rank, count))
                Removers[element] = mutation.Origin.IsNone ? null : Sessions.ClientOf(mutation.Origin.Session);
            list.RemoveRange(rank, count);
        }
    }

    private string? ApplyToQueue((int Keyspace, string Key) entry, in KeyChange change, TrueMutation mutation)
    {
        List<string> queue = _entries.Remove(entry, out (string Value, ulong, long) old) ? [.. old.Value.Split(' ')] : [];
        SpanReader edits = new(change.Body);
        ItemEdit edit = change.Kind == KeyChangeKind.Delete ? ItemEdit.Remove(0, queue.Count) : ItemEdit.Read(ref edits);
        if (edit.Kind == ItemEditKind.Insert)
        {
            string element = Encoding.UTF8.GetString(edit.Item.Value);
            queue.Insert((int)edit.Rank, element);

            // A move returns the element that it pushes. A client puts an element back at the front if its caller did not receive it.
            bool isNew = mutation.Reply != Bulk(element) && !(edit.Rank == 0 && _popped.Remove(element));
            if (isNew && NoteWrite(entry.Keyspace, entry.Key, element, mutation) is { } wrong)
                return wrong;
        }
        else if (edit is not { Rank: 0, Count: 1 } || mutation.Reply != Bulk(queue[0]))
        {
            return $"the pop at {mutation.At} does not record the element that it removes";
        }
        else
        {
            _popped.Add(queue[0]);
            queue.RemoveAt(0);
        }

        if (queue.Count > 0)
            _entries[entry] = (string.Join(' ', queue), mutation.Version, 0);
        return null;
    }

    private static string Bulk(string element) => $"${element.Length}\r\n{element}\r\n";
}
