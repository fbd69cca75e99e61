using System.Formats.Asn1;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;

namespace Grid.Security;

/// <summary>Extracts the names in a client certificate that can identify a user.</summary>
internal static class CertificateNames
{
    private const string AlternativeNames = "2.5.29.17";
    private const string CommonName = "2.5.4.3";
    private static readonly Asn1Tag Dns = new(TagClass.ContextSpecific, 2);
    private static readonly Asn1Tag Uri = new(TagClass.ContextSpecific, 6);

    /// <summary>Returns the URIs, DNS names, common name and full subject, in that order.</summary>
    public static IEnumerable<string> Of(X509Certificate2 certificate) =>
        [.. Alternative(certificate, Uri), .. Alternative(certificate, Dns), .. Common(certificate), certificate.Subject];

    /// <summary>
    /// Avoids <see cref="X509Certificate2.GetNameInfo"/>, which falls back to the name of a group if there is no common name.
    /// </summary>
    private static IEnumerable<string> Common(X509Certificate2 certificate) => certificate.SubjectName.EnumerateRelativeDistinguishedNames()
        .Where(static part => !part.HasMultipleElements && part.GetSingleElementType().Value == CommonName)
        .Select(static part => part.GetSingleElementValue())
        .OfType<string>();

    private static List<string> Alternative(X509Certificate2 certificate, Asn1Tag kind)
    {
        List<string> names = [];
        if (certificate.Extensions[AlternativeNames] is not { } extension)
            return names;
        try
        {
            AsnReader reader = new AsnReader(extension.RawData, AsnEncodingRules.DER).ReadSequence();
            while (reader.HasData)
            {
                if (reader.PeekTag().HasSameClassAndValue(kind))
                    names.Add(reader.ReadCharacterString(UniversalTagNumber.IA5String, kind));
                else
                    reader.ReadEncodedValue();
            }
        }
        catch (AsnContentException corrupt)
        {
            throw new CryptographicException("Failed to read the subject alternative names of a client certificate.", corrupt);
        }

        return names;
    }
}
