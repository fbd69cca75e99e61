using System.Text.RegularExpressions;

namespace Grid.Client.Security;

/// <summary>The rules by which secrets are read, and kept out of messages.</summary>
internal static partial class SecretText
{
    /// <summary>Stands for a secret in a message or on a page.</summary>
    public const string Hidden = "***";

    /// <summary>
    /// Removes what files and pipes add to a secret: a byte order mark at the start and line breaks at the end. Spaces are part of it.
    /// </summary>
    public static string Normalize(string secret) => secret.TrimStart('\uFEFF').TrimEnd('\r', '\n');

    /// <summary>Hides the credentials in a setting's value, or in a message that repeats one.</summary>
    /// <remarks>A value can be a secret by mistake, such as the text of a key in place of its path. Only the form identifies it.</remarks>
    public static string Mask(string text) => Credentials().Replace(text, Hidden);

    [GeneratedRegex(
        """
        -----BEGIN .*? ( -----END [^-]* ----- | \z )                          # PEM
        | \{ \s* "keys" .* \}                                                 # A JSON Web Key Set
        | \b eyJ [\w-]+ \. [\w-]+ \. [\w-]*                                   # A JSON Web Token
        | (?= [A-Za-z0-9/]{0,200} \+ | MI[GHI] | LS0t ) [A-Za-z0-9+/]{64,} =* # Base64
        | (?<= :/ /? ) [^\s/] \S* (?= @ )                                     # The user and the password of a URL, also as a path
        | (?<= :/ [^\s?]+ \? ) [^\s']+                                        # The query of a URL
        | (?<= (?i: password | pwd | secret | token | key | sig ) = ) (?! \.\.\. ) [^\s;,']+
        """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.Singleline | RegexOptions.ExplicitCapture)]
    private static partial Regex Credentials();
}
