using Grid.Client;
using Grid.Client.Contracts.Operator;

namespace Grid.Following.Links;

/// <summary>Finds the kind of a source by its URL, and keeps credentials out of URLs and messages.</summary>
internal sealed class FollowSources(IEnumerable<IFollowSource> sources)
{
    private const string SchemeEnd = "://";
    private const int MaxMessageLength = 2000;

    /// <exception cref="GridException">No kind has the URL's scheme.</exception>
    public IFollowSource Of(string url)
    {
        string scheme = url[..Math.Max(url.IndexOf(SchemeEnd, StringComparison.Ordinal), 0)].ToLowerInvariant();
        return sources.FirstOrDefault(source => source.Schemes.Contains(scheme)) ?? throw new GridException(
            $"The source must be a URL that starts with one of: {string.Join(", ", sources.SelectMany(static one => one.Schemes).Select(
                static known => known + SchemeEnd))}.");
    }

    /// <summary>Moves the user and the password of a URL to the secrets. A single word before the @ is a password, as in redis-cli.</summary>
    /// <remarks>It does not use <see cref="Uri"/>, which accepts neither several hosts nor a password with unescaped characters.</remarks>
    /// <exception cref="GridException">The URL has credentials in another place.</exception>
    public static string RemoveCredentials(string url, Dictionary<string, string> secrets)
    {
        (int start, int end) = (url.IndexOf(SchemeEnd, StringComparison.Ordinal) + SchemeEnd.Length, url.LastIndexOf('@'));
        if (start >= SchemeEnd.Length && end >= start)
        {
            string[] words = url[start..end].Split(':', 2);
            if (words is [{ Length: > 0 } user, _])
                secrets.TryAdd(FollowSecrets.User, Uri.UnescapeDataString(user));
            if (words[^1].Length > 0)
                secrets.TryAdd(FollowSecrets.Password, Uri.UnescapeDataString(words[^1]));
            url = url[..start] + url[(end + 1)..];
        }

        return url.Contains("password=", StringComparison.OrdinalIgnoreCase) ? throw MisplacedPassword() : url;
    }

    public static GridException MisplacedPassword() =>
        new("Status shows a link's URL and options, so they cannot hold a password. Use --source-password-file.");

    /// <summary>Returns an exception's message without the link's secrets. A server's error reply can quote what it was sent.</summary>
    public static string Describe(Exception failure, FollowLink link) => Redact(failure.Message, link);

    public static string Redact(string text, FollowLink link)
    {
        foreach ((string name, string secret) in link.Secrets)
        {
            if (name is not (FollowSecrets.User or FollowSecrets.Credentials) && secret.Length > 0)
                text = text.Replace(secret, "***", StringComparison.Ordinal);
        }

        return text[..Math.Min(text.Length, MaxMessageLength)];
    }
}
