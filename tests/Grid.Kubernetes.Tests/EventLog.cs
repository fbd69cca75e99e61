namespace Grid.Kubernetes.Tests;

/// <summary>The timeline of a run, in <c>events.log</c>, and the problems that must fail the current scenario. Thread-safe.</summary>
internal sealed class EventLog
{
    private readonly Lock _lock = new();
    private readonly List<string> _problems = [];

    public void Write(string message)
    {
        lock (_lock)
            File.AppendAllText(Sandbox.Log("events.log"), $"{DateTime.UtcNow:HH:mm:ss.fff} {message}\n");
    }

    public void AddProblem(string message)
    {
        Write($"PROBLEM: {message}");
        lock (_lock)
            _problems.Add(message);
    }

    public void AddProblem(Exception failure) => AddProblem(failure.ToString());

    /// <summary>Returns the problems since the last call.</summary>
    public string[] TakeProblems()
    {
        lock (_lock)
        {
            string[] problems = [.. _problems];
            _problems.Clear();
            return problems;
        }
    }
}
