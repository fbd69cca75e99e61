using System.Buffers;
using Grid.Formats.Buffers;
using Grid.Formats.Mutations;

namespace Grid.Commands.Transactions;

/// <content>The keyspace events of the commands that have written the entry.</content>
internal sealed partial class Entry
{
    /// <summary>Null unless the call records events. Some writes have none, and it is then empty.</summary>
    private ArrayBufferWriter<byte>? _events;

    /// <summary>Adds an event that the command's name and arguments do not imply. It follows the usual ones, and occurs once.</summary>
    /// <param name="name">The letter of its class, its name and a space.</param>
    public void NoteEvent(string name) => transaction.Events?.Add(this, name);

    internal void AddEvents(ReadOnlySpan<byte> events)
    {
        transaction.CountWrite(events.Length + (_events is null ? Key.Length + ChangeOverheadBytes : 0));
        (_events ??= new ArrayBufferWriter<byte>()).Write(events);
    }

    /// <summary>Appends the events, if the call records them and changes the entry.</summary>
    internal void WriteEvents(PooledBuffer changes, Func<string, int> idOf)
    {
        if (_events is not null && IsChanged)
            new KeyChange { Kind = KeyChangeKind.Events, Keyspace = idOf(Keyspace), Key = Key, Body = _events.WrittenSpan }.Write(changes);
    }
}
