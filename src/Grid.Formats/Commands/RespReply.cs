using System.Text;

namespace Grid.Formats.Commands;

/// <summary>A RESP value that owns its bytes and its elements.</summary>
internal sealed record RespReply(RespType Type)
{
    /// <summary>The contents of a scalar.</summary>
    public byte[] Bytes { get; init; } = [];

    /// <summary>The value of an integer.</summary>
    public long Number { get; init; }

    /// <summary>The elements of an aggregate. A map's keys alternate with its values.</summary>
    public IReadOnlyList<RespReply> Items { get; init; } = [];

    /// <summary>Whether this is a string that was too large to keep.</summary>
    public bool IsOversized { get; init; }

    public bool IsError => Type == RespType.Error;

    public bool IsNull => Type == RespType.Null;

    public string Text => Encoding.UTF8.GetString(Bytes);
}
