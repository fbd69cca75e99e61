using System.Text.RegularExpressions;
using Grid.Node.Disks;
using Grid.Server.Terminals;

namespace Grid.Server.Backups.Stores;

/// <summary>The place of a cluster's backups, as given on the command line.</summary>
internal sealed partial class BackupLocation
{
    /// <summary>The accepted forms, for help and error messages.</summary>
    public const string Forms = "a directory, s3://BUCKET/PREFIX or azure://CONTAINER/PREFIX";

    private readonly string _text;
    private readonly Match? _url;

    private BackupLocation(string text, Match? url)
    {
        _text = text;
        _url = url;
    }

    public bool IsDirectory => _url is null;

    /// <summary>Validates a location without accessing it.</summary>
    /// <exception cref="CommandException">The text is not a location.</exception>
    public static BackupLocation Parse(string text)
    {
        if (!UrlStart().IsMatch(text))
            return new BackupLocation(GivenPath.Full(text, "LOCATION"), null);

        // The message omits the text, which may have a signature or a password.
        return Url().Match(text) is { Success: true } url
            ? new BackupLocation(text, url)
            : throw new CommandException(ExitCode.Usage, $"the location must be {Forms}. Pass credentials in environment variables.");
    }

    /// <summary>Opens the store for a backup. A directory is created and locked.</summary>
    /// <exception cref="CommandException">The location or its variables are invalid.</exception>
    /// <exception cref="IOException">The directory is in use or not writable.</exception>
    public IBackupStore OpenToWrite()
    {
        if (!IsDirectory)
            return OpenRemote(Environment.GetEnvironmentVariable);
        if (File.Exists(_text))
            throw new CommandException(ExitCode.Usage, $"{_text} is a file; expected a directory.");
        bool existed = Directory.Exists(_text);
        try
        {
            return new FolderStore(FileFolder.Open(_text));
        }
        catch (IOException failure) when (existed)
        {
            throw new IOException($"{failure.Message.TrimEnd('.')}. Another backup or a restore may be using the directory", failure);
        }
    }

    /// <summary>Opens the store for a restore, without changing it.</summary>
    /// <exception cref="CommandException">The location or its variables are invalid.</exception>
    public IBackupStore OpenToRead()
    {
        if (!IsDirectory)
            return OpenRemote(Environment.GetEnvironmentVariable);
        if (File.Exists(_text))
            throw new CommandException(ExitCode.Usage,
                $"{_text} is a file; expected a directory written by 'grid backup'. To load an RDB file, use 'grid import'.");
        if (!Directory.Exists(_text))
            throw new CommandException(ExitCode.Usage,
                $"the directory {_text} does not exist. Specify a directory written by 'grid backup'.");
        try
        {
            return new FolderStore(FileFolder.OpenToRead(_text));
        }
        catch (IOException)
        {
            // A continuous backup never releases its lock. Files are immutable, so at worst one that has expired is reported as missing.
            return new FolderStore(FileFolder.OpenUnlocked(_text));
        }
    }

    /// <summary>Opens a location in object storage with the given environment variables.</summary>
    /// <inheritdoc cref="OpenToRead"/>
    public IBackupStore OpenRemote(Func<string, string?> environment)
    {
        string bucket = _url!.Groups["bucket"].Value;
        string root = $"{_url.Groups["prefix"].Value}/"[1..];
        return _url.Groups["scheme"].Value == "s3" ? S3Store.Open(bucket, root, Variable) : AzureBlobStore.Open(bucket, root, Variable);

        string? Variable(string name) => environment(name) is { Length: > 0 } value ? value : null;
    }

    /// <summary>Returns the full path or the URL.</summary>
    public override string ToString() => _text;

    /// <summary>Also matches a URL that lacks a slash, which must not silently become a local directory.</summary>
    [GeneratedRegex(@"\A([a-z][a-z0-9+]+://|(s3|azure):)", RegexOptions.IgnoreCase)]
    private static partial Regex UrlStart();

    [GeneratedRegex(@"\A(?<scheme>s3|azure)://(?<bucket>[a-z0-9][a-z0-9.-]+[a-z0-9])(?<prefix>(/(?!\.+(/|\z))[^/?#\\\s]+)*)/?\z")]
    private static partial Regex Url();
}
