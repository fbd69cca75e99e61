namespace Grid.Server.Transfer;

/// <summary>Receives the warnings and the progress of a long operation, such as an import or a restore.</summary>
internal interface IReporter
{
    /// <summary>Reports a warning or a remark. Thread-safe.</summary>
    void Note(string text);

    /// <summary>Runs a step of the operation, and reports its progress.</summary>
    /// <param name="title">The name of the step.</param>
    /// <param name="total">The value at which the step is complete.</param>
    /// <param name="bytes">Whether progress is measured in bytes.</param>
    /// <param name="work">The step. Receives a callback for its progress.</param>
    Task<T> ProgressAsync<T>(string title, double total, bool bytes, Func<Action<double>, Task<T>> work);
}
