using System.Globalization;
using System.Text;
using Grid.Formats.Commands;

namespace Grid.Resp.Commands;

/// <summary>The forms of replies that only the port's own commands use.</summary>
internal static class ReplyFormats
{
    /// <summary>Writes the key of a map entry, and returns the writer for its value.</summary>
    public static RespWriter Field(this RespWriter reply, string name)
    {
        reply.Bulk(name);
        return reply;
    }

    /// <summary>Writes an array of strings.</summary>
    public static void Strings(this RespWriter reply, IReadOnlyList<string> strings)
    {
        reply.Array(strings.Count);
        foreach (string text in strings)
            reply.Bulk(text);
    }

    /// <summary>Writes text that a terminal shows without quotes.</summary>
    public static void Verbatim(this RespWriter reply, string text)
    {
        if (reply.IsResp3)
            reply.Raw(Encoding.UTF8.GetBytes(string.Create(CultureInfo.InvariantCulture, $"={Encoding.UTF8.GetByteCount(text) + 4}\r\ntxt:{text}\r\n")));
        else
            reply.Bulk(text);
    }
}
