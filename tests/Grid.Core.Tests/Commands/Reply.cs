using System.Text;

namespace Grid.Core.Tests.Commands;

/// <summary>A RESP value, parsed independently of the product's reader, so that the tests can find its bugs. Text is Latin-1.</summary>
/// <param name="Type">The first byte.</param>
/// <param name="Text">A scalar's contents, or null for a null or an aggregate.</param>
/// <param name="Items">An aggregate's elements.</param>
internal sealed record Reply(char Type, string? Text, Reply[]? Items = null)
{
    public bool IsError => Type == '-';

    /// <summary>All scalars, in order.</summary>
    public IEnumerable<string> Texts => Items?.SelectMany(static item => item.Texts) ?? (Text is null ? [] : [Text]);

    public static Reply Parse(string encoded)
    {
        using MemoryStream stream = new(Encoding.Latin1.GetBytes(encoded));
        Reply reply = Read(stream);
        return stream.Position == stream.Length ? reply : throw new InvalidDataException($"More than one reply: {encoded}");
    }

    public static Reply Read(Stream stream)
    {
        string line = ReadLine(stream);
        char type = line[0];
        if (type is not ('$' or '*' or '~' or '%' or '>'))
            return new Reply(type, type == '_' ? null : line[1..]);
        int length = int.Parse(line[1..]);
        if (length < 0)
            return new Reply(type, null);
        if (type != '$')
            return new Reply(type, null, [.. Enumerable.Range(0, type == '%' ? 2 * length : length).Select(_ => Read(stream))]);
        byte[] bytes = new byte[length + 2];
        stream.ReadExactly(bytes);
        return new Reply(type, Encoding.Latin1.GetString(bytes, 0, length));
    }

    /// <summary>Returns a copy with each scalar's text converted.</summary>
    public Reply Map(Func<string, string> convert) =>
        new(Type, Text is null || IsError ? Text : convert(Text), Items?.Select(item => item.Map(convert)).ToArray());

    /// <summary>Returns the value without RESP types, as in <c>[a 1 nil]</c>.</summary>
    public string ToPlainText() => Items is null ? Text ?? "nil" : $"[{string.Join(' ', Items.Select(static item => item.ToPlainText()))}]";

    public override string ToString() => Items is null ? $"{Type}{Text ?? "(nil)"}" : $"{Type}[{string.Join(' ', Items.AsEnumerable())}]";

    private static string ReadLine(Stream stream)
    {
        StringBuilder line = new();
        for (int next; (next = stream.ReadByte()) != '\n';)
            line.Append(next >= 0 ? (char)next : throw new EndOfStreamException());
        return line.ToString(0, line.Length - 1);
    }
}
