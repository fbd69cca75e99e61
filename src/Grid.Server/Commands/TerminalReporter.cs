using Grid.Server.Terminals;
using Grid.Server.Transfer;

namespace Grid.Server.Commands;

/// <summary>Prints notes and progress bars to standard error.</summary>
internal sealed class TerminalReporter : IReporter
{
    public static TerminalReporter Instance { get; } = new();

    public void Note(string text) => Terminal.Note(text);

    public Task<T> ProgressAsync<T>(string title, double total, bool bytes, Func<Action<double>, Task<T>> work) =>
        Terminal.ProgressAsync(title, total, bytes, work);
}
