using Grid.Server.Terminals;

namespace Grid.Server.Transfer.Rows;

/// <summary>The input of a <see cref="RowImport"/>, which reads it twice. A pipe is first copied to a temporary file.</summary>
internal sealed class RowFile : IDisposable
{
    private readonly (long Length, DateTime Written) _opened;

    private RowFile(string path, Stream content)
    {
        Title = TitleOf(path);
        Content = content;
        _opened = State;
    }

    public string Title { get; }

    public Stream Content { get; }

    private (long Length, DateTime Written) State =>
        (Content.Length, Content is FileStream file ? File.GetLastWriteTimeUtc(file.SafeFileHandle) : default);

    public static string TitleOf(string path) => path == "-" ? "standard input" : Path.GetFileName(path);

    /// <summary>Opens a file, or standard input for <c>-</c>.</summary>
    public static async Task<RowFile> OpenAsync(string path, Func<Stream> openStandardInput, CancellationToken cancellation)
    {
        Stream input = path == "-" ? openStandardInput() : ImportSource.OpenFile(GivenPath.Full(path, "FILE"));
        if (input.CanSeek)
            return new RowFile(path, input);
        await using (input)
        {
            Stream copy = ScratchFile.Create();
            await input.CopyToAsync(copy, cancellation).WaitAsync(cancellation);
            return new RowFile(path, copy);
        }
    }

    /// <exception cref="RowException">Another program has written to the file, so its validation no longer holds.</exception>
    public void ExpectUnchanged()
    {
        if (State != _opened)
            throw new RowException("the file changed while it was read. Import it again when it is complete.");
    }

    public void Dispose() => Content.Dispose();
}
