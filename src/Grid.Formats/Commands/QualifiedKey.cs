using System.Text;
using Grid.Formats.Binary;

namespace Grid.Formats.Commands;

/// <summary>A key argument that names its keyspace: the name, a zero byte, and the key. Only the command in GRID.ACROSS has them.</summary>
internal static class QualifiedKey
{
    /// <summary>The name of the command whose only argument is a command with qualified keys.</summary>
    public static ReadOnlySpan<byte> Command => "GRID.ACROSS"u8;

    public static byte[] Join(string keyspace, ReadOnlySpan<byte> key) => [.. Encoding.UTF8.GetBytes(keyspace), 0, .. key];

    /// <summary>Returns the key without its keyspace.</summary>
    /// <exception cref="MalformedException">The argument has no keyspace.</exception>
    public static ReadOnlySpan<byte> Split(ReadOnlySpan<byte> qualified, out string keyspace)
    {
        int end = qualified.IndexOf((byte)0);
        keyspace = end > 0 ? Encoding.UTF8.GetString(qualified[..end]) : throw new MalformedException("A key does not name its keyspace.");
        return qualified[(end + 1)..];
    }
}
