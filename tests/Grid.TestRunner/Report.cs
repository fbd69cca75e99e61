namespace Grid.TestRunner;

/// <summary>Collects the results of all steps, and prints the summary. Thread-safe.</summary>
internal sealed class Report(TextWriter output)
{
    private const int MaxRepeatedLength = 400;

    private readonly Lock _lock = new();
    private readonly SortedDictionary<string, int> _skipReasons = new(StringComparer.Ordinal);
    private readonly List<string> _failureLines = [];
    private readonly List<string> _failedTests = [];
    private readonly List<string> _problems = [];
    private int _passed;
    private int _failed;
    private int _skipped;

    public void Print(string line)
    {
        lock (_lock)
            output.WriteLine(line);
    }

    public void AddSkip(string reason)
    {
        lock (_lock)
            _skipReasons[reason] = _skipReasons.GetValueOrDefault(reason) + 1;
    }

    /// <summary>Adds the name of a failed test, or a line of its message.</summary>
    public void AddFailureLine(string line, bool isName)
    {
        lock (_lock)
        {
            _failureLines.Add(line[..Math.Min(line.Length, MaxRepeatedLength)]);
            if (isName)
                _failedTests.Add(line.Trim());
        }
    }

    /// <summary>Reports the failure of a step, both now and in the summary.</summary>
    public void AddProblem(string message)
    {
        lock (_lock)
        {
            _problems.Add($"FAILED: {message}");
            output.WriteLine(_problems[^1]);
        }
    }

    public void AddTotals(int passed, int failed, int skipped)
    {
        lock (_lock)
        {
            _passed += passed;
            _failed += failed;
            _skipped += skipped;
        }
    }

    /// <summary>Repeats the failures and then their names, because a CI system may keep only the end of the output.</summary>
    /// <returns>Whether tests ran and nothing failed.</returns>
    public bool Summarize()
    {
        lock (_lock)
        {
            foreach ((string reason, int count) in _skipReasons)
                output.WriteLine($"Skipped {count}: {reason}");
            foreach (string line in _failureLines.Concat(_problems).Concat(_failedTests))
                output.WriteLine(line);
            output.WriteLine($"{_passed} passed, {_failed} failed, {_skipped} skipped");
            return _passed > 0 && _failed == 0 && _problems.Count == 0;
        }
    }
}
