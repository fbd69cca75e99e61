namespace Grid.Server.Formatting;

/// <summary>The syntax of a shell, so that commands in messages work as printed.</summary>
internal sealed class UserShell
{
    private readonly string _plainSymbols;
    private readonly Func<string, string> _enclose;

    private UserShell(string plainSymbols, Func<string, string> enclose)
    {
        _plainSymbols = plainSymbols;
        _enclose = enclose;
    }

    /// <summary>sh, bash and zsh.</summary>
    public static UserShell Posix { get; } = new("-_./:@+,=", static word => $"'{word.Replace("'", @"'\''", StringComparison.Ordinal)}'");

    public static UserShell PowerShell { get; } = new(@"-_./:+=\", static word => $"'{word.Replace("'", "''", StringComparison.Ordinal)}'");

    /// <summary>cmd.exe. Backslashes before the closing quote are doubled, because they would escape it.</summary>
    public static UserShell Cmd { get; } = new(
        @"-_./:@+=\", static word => $"\"{word.Replace("\"", "\"\"", StringComparison.Ordinal)}{word[word.TrimEnd('\\').Length..]}\"");

    /// <summary>The shell that started this process.</summary>
    public static UserShell Current { get; } = Detect(OperatingSystem.IsWindows(), Environment.GetEnvironmentVariable);

    /// <summary>Recognizes a shell by the variables that it exports. The parent process is often only <c>dotnet run</c>.</summary>
    public static UserShell Detect(bool isWindows, Func<string, string?> variable)
    {
        if (!isWindows)
            return variable("PSModulePath") is null ? Posix : PowerShell;
        if (variable("MSYSTEM") is not null)
            return Posix;
        return variable("PROMPT") is null ? PowerShell : Cmd;
    }

    /// <summary>Quotes a string, if necessary, so that the shell treats it as one word.</summary>
    public string Quote(string word) => IsPlain(word) ? word : _enclose(word);

    /// <summary>Returns the line that runs a program with its arguments.</summary>
    public string Command(params string[] words)
    {
        string line = string.Join(' ', words.Select(Quote));
        return this == PowerShell && !IsPlain(words[0]) ? $"& {line}" : line;
    }

    /// <summary>Returns the line that runs a program in the background. No word may need quoting.</summary>
    public string InBackground(string program, string arguments)
    {
        if (this == PowerShell)
            return $"Start-Process -NoNewWindow {program} {Quote(arguments)}";
        return this == Cmd ? $"start /b {program} {arguments}" : $"{program} {arguments} &";
    }

    private bool IsPlain(string word) =>
        word.Length > 0 && word.All(letter => char.IsAsciiLetterOrDigit(letter) || _plainSymbols.Contains(letter, StringComparison.Ordinal));
}
