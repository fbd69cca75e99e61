using System.Text;

namespace Grid.Client.Keyspaces;

/// <summary>Formats a key for messages, as ASCII text if it is printable and otherwise in hexadecimal. Long keys are truncated.</summary>
internal static class KeyText
{
    private const int BytesMax = 100;

    public static string Of(ReadOnlySpan<byte> key)
    {
        ReadOnlySpan<byte> shown = key.Length > BytesMax ? key[..BytesMax] : key;
        string more = key.Length > BytesMax ? $"... ({key.Length} bytes)" : "";
        foreach (byte b in shown)
        {
            if (b is < 0x20 or > 0x7E)
                return $"0x{Convert.ToHexStringLower(shown)}{more}";
        }

        return $"'{Encoding.ASCII.GetString(shown)}'{more}";
    }
}
