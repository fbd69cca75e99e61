using System.Text;
using Grid.Server.Formatting;

namespace Grid.Server.Transfer;

/// <summary>A file of rows cannot be imported. The message has the cause and the remedy.</summary>
internal sealed class RowException(string message) : Exception(message)
{
    private const int MaxShownLength = 60;

    public RowException(long line, string problem)
        : this($"line {line}: {problem}")
    {
    }

    /// <summary>Quotes text from a file for a message, shortened and without control characters.</summary>
    public static string Show(string text) =>
        $"'{EntryText.Line(Encoding.UTF8.GetBytes(text.Length > MaxShownLength ? $"{text[..MaxShownLength]}..." : text))}'";
}
