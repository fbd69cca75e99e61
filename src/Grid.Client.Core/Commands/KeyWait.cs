using System.Text;

namespace Grid.Client.Commands;

/// <summary>Describes what a caller waits for.</summary>
/// <param name="Keys">The keys, which must not change during the wait.</param>
/// <param name="Line">
/// A name shared by callers for which an attempt on a key finds nothing whenever that of another does, such as all pops of a list. Null
/// if the attempt consumes nothing; all such callers are woken together.
/// </param>
/// <param name="Timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/>.</param>
internal readonly record struct KeyWait(byte[][] Keys, string? Line, TimeSpan Timeout)
{
    /// <summary>The keyspace of each key, or null if all are in the caller's. The first key is always in the caller's.</summary>
    public string[]? Keyspaces { get; init; }

    /// <summary>
    /// What the caller takes from its keys, by the name in <c>GRID.TURN</c>. If null, it takes no turns with other clients.
    /// </summary>
    public byte[]? Source { get; init; }

    /// <summary>A hash of everything that determines the reply to an attempt, such as the command and the user.</summary>
    public ulong Request { get; init; }

    /// <summary>Runs when the caller has taken its place in line.</summary>
    public Action? OnJoined { get; init; }

    /// <summary>Returns a wait whose line is named after its <see cref="Source"/>.</summary>
    public static KeyWait For(byte[][] keys, string? line, TimeSpan timeout) =>
        new(keys, line, timeout) { Source = line is null ? null : Encoding.UTF8.GetBytes(line) };
}
