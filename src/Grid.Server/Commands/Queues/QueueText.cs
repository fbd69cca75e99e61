using System.Text;
using Grid.Server.Formatting;

namespace Grid.Server.Commands.Queues;

/// <summary>Formats the cells of the listings of <c>grid queue</c>.</summary>
internal static class QueueText
{
    private const int MaxShownPayloadBytes = 200;

    /// <summary>Makes user text safe for one line of a terminal.</summary>
    public static string Escape(string text) => EntryText.Line(Encoding.UTF8.GetBytes(text));

    public static string Time(DateTimeOffset time) => $"{time.UtcDateTime:s}Z";

    public static string Payload(ReadOnlySpan<byte> payload, bool inFull) =>
        inFull || payload.Length <= MaxShownPayloadBytes ? EntryText.Line(payload) : $"{EntryText.Line(payload[..MaxShownPayloadBytes])}…";
}
