using System.Text;
using Grid.Formats.Commands;

namespace Grid.Following.Psync;

/// <summary>A RESP2 reply of the source.</summary>
internal sealed record SourceReply(RespType Type)
{
    /// <summary>The contents of a status, an error or a bulk string.</summary>
    public byte[] Bytes { get; init; } = [];

    public long Number { get; init; }

    public IReadOnlyList<SourceReply> Items { get; init; } = [];

    /// <summary>Whether this is a bulk string that was too large to keep.</summary>
    public bool IsOversized { get; init; }

    public bool IsError => Type == RespType.Error;

    public bool IsNull => Type == RespType.Null;

    public string Text => Encoding.UTF8.GetString(Bytes);
}
